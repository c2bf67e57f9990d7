package peer

import (
	"errors"
	"fmt"
)

var (
	// ErrUnreachable means that the request was not sent. It can be repeated safely.
	ErrUnreachable = errors.New("the other node cannot be reached")
	// ErrBroken means that the connection was lost. The request may have been processed.
	ErrBroken = errors.New("the connection to the other node was lost")
	// ErrClosed means that this node's own port is closed.
	ErrClosed = errors.New("the port for other nodes is closed")
	// ErrTooLarge means that a request or an answer is larger than MaxMessage.
	ErrTooLarge = NewError("too-large", fmt.Sprintf("message between nodes has more than %d bytes", MaxMessage))
	// ErrNoHandler means that the other node has no handler for the call. It may run another version.
	ErrNoHandler = NewError("no-handler", "the other node does not support this call; it may run another version")
	// ErrBusy means that the other node processes too many calls of this one. The call was not started.
	ErrBusy = NewError("busy", "the other node is busy with too many calls")
)

// Error is an error that can be sent to another node. errors.Is compares the codes.
type Error struct {
	Code string // lower-case words joined by hyphens, permanent
	Text string
}

// NewError returns an error for a package variable. A handler may wrap it, and the caller on another node recognises it
// with errors.Is.
func NewError(code, text string) *Error { return &Error{Code: code, Text: text} }

func (e *Error) Error() string { return e.Text }

// Is reports whether target is an Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// toSendable converts an error of a handler into one that can be sent.
func toSendable(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return &Error{Code: e.Code, Text: err.Error()}
	}
	return &Error{Code: "internal", Text: err.Error()}
}
