package command

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"consort/shared/siteapi"
)

// Log is the replicated log. Every change of the cluster's state is a command in it.
type Log interface {
	// Propose appends c and returns the result of applying it.
	Propose(ctx context.Context, c *Command) (*Result, error)
	// WaitRead returns when every change that was acknowledged before the call can be read on this node.
	WaitRead(ctx context.Context) error
}

// Errors of commands that were refused. Packages above return them too, for the same reasons.
var (
	// ErrNotFound is returned for a job, result, parameter or log that does not exist, or was deleted.
	ErrNotFound = errors.New("not found")
	// ErrIllegalPhase is returned when the job's phase does not allow the change (UWS 1.1: 403).
	ErrIllegalPhase = errors.New("the job's phase does not allow this")
	// ErrInvalid is returned for values that are not allowed. The message names them and the reason.
	ErrInvalid = errors.New("invalid request")
	// ErrTooLarge is returned for more values, or larger ones, than a job or a command can have.
	ErrTooLarge = errors.New("the request is too large")
	// ErrKeyConflict is returned when an idempotency key was used before, for another request.
	ErrKeyConflict = errors.New("this idempotency key was used for another request")
	// ErrStale is returned to a site whose attempt is not the job's current one any more.
	ErrStale = errors.New("the attempt is not current any more")
	// ErrChanged is returned if a job was changed through another node meanwhile. Read it again.
	ErrChanged = errors.New("the job has changed")
	// ErrOverLimit is returned if the owner of a job has as many jobs or stored bytes as the operator allows.
	ErrOverLimit = errors.New("over your limit")
	// ErrClosed is returned for a new job of a definition that takes none at present.
	ErrClosed = errors.New("closed")
	// ErrStopped is returned to an author who would undo what an operator has stopped.
	ErrStopped = errors.New("stopped by " + siteapi.ByOperator)
	// ErrIncomplete is returned when the manifest of an attempt, or one of its files, is missing.
	ErrIncomplete = errors.New("the manifest is incomplete")
)

// Err returns why the command was refused, as one of the errors of this package; nil if it was not.
func (r *Result) Err() error {
	var err error
	switch r.Code {
	case Result_OK:
		return nil
	case Result_NOT_FOUND:
		err = ErrNotFound
	case Result_ILLEGAL_PHASE:
		err = ErrIllegalPhase
	case Result_STALE_EPOCH:
		err = ErrStale
	case Result_KEY_CONFLICT:
		err = ErrKeyConflict
	case Result_INCOMPLETE:
		err = ErrIncomplete
	case Result_TOO_LARGE:
		err = ErrTooLarge
	case Result_EXISTS, Result_REFUSED, Result_INVALID:
		err = ErrInvalid
	case Result_OVER_LIMIT:
		err = ErrOverLimit
	case Result_CHANGED:
		err = ErrChanged
	case Result_CLOSED:
		err = ErrClosed
	case Result_STOPPED:
		err = ErrStopped
	default:
		return fmt.Errorf("apply: %s: %s", r.Code, r.Message)
	}
	if r.Message == "" || r.Message == err.Error() {
		return err
	}
	return fmt.Errorf("%w: %s", err, r.Message)
}

// Principals of the cluster itself.
const (
	PrincipalLeader    = "leader"    // of what a leader changes when it begins
	PrincipalScheduler = "scheduler" // of changes that it makes later
	PrincipalSite      = "site:"     // of a site; its name follows
)

// Do proposes c. A refusal is an error.
func Do(ctx context.Context, log Log, c *Command) (*Result, error) {
	result, err := log.Propose(ctx, c)
	if err != nil {
		return nil, err
	}
	return result, result.Err()
}

// DoIfCurrent proposes a change that the cluster makes by itself. It is no error if the job has changed meanwhile, so
// that the command is refused.
func DoIfCurrent(ctx context.Context, log Log, body proto.Message) error {
	_, err := Do(ctx, log, New(PrincipalScheduler, body))
	if errors.Is(err, ErrStale) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrIllegalPhase) {
		return nil
	}
	return err
}
