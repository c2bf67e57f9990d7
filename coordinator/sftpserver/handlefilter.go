package sftpserver

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"sync"
)

// SFTP message types (draft-ietf-secsh-filexfer-02, section 3) that the filter checks.
const (
	fxpInit   = 1
	fxpClose  = 4
	fxpRead   = 5
	fxpWrite  = 6
	fxpHandle = 102
)

// handleOffset is where the handle begins in these messages: after length, type, id and the length of the handle.
const handleOffset = 4 + 1 + 4 + 4

// maxHandle is the maximum length of a handle. The handles of pkg/sftp are short numbers.
const maxHandle = 20

// errUnknownHandle ends a session whose client uses a handle that the server did not send.
var errUnknownHandle = errors.New("read or write with an unknown handle")

// errNoInit ends a session whose client sends requests before the two sides have agreed on a version.
var errNoInit = errors.New("the first message of an SFTP session must be INIT")

// handleFilter is between the SSH channel and pkg/sftp. It accepts reads and writes only for handles that the server
// has sent. This prevents a crash: pkg/sftp registers a handle before its file is open, and the handle is easy to
// guess. A write with a guessed handle would be a data race with the opening.
type handleFilter struct {
	ch io.ReadWriteCloser
	in *bufio.Reader

	initSeen bool  // the client has sent INIT
	inLeft   int64 // bytes of the client's current message that are still to be read; only Read uses it
	outLeft  int64 // bytes of the server's current message that are still to be written; only Write uses it

	mu      sync.Mutex
	handles map[string]bool
}

func newHandleFilter(ch io.ReadWriteCloser) *handleFilter {
	return &handleFilter{ch: ch, in: bufio.NewReaderSize(ch, 32<<10), handles: make(map[string]bool)}
}

// Read returns bytes of the client's current message. It checks each message first.
func (g *handleFilter) Read(b []byte) (int, error) {
	if g.inLeft == 0 {
		if err := g.checkMessage(); err != nil {
			return 0, err
		}
	}
	n, err := g.in.Read(b[:min(int64(len(b)), g.inLeft)])
	g.inLeft -= int64(n)
	return n, err
}

// checkMessage checks the next message without reading it.
func (g *handleFilter) checkMessage() error {
	head, err := g.in.Peek(4)
	if err != nil {
		if errors.Is(err, io.EOF) && len(head) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	length := int64(binary.BigEndian.Uint32(head))
	g.inLeft = 4 + length

	if !g.initSeen {
		head, err := g.in.Peek(5)
		if err != nil {
			return err
		}
		if head[4] != fxpInit {
			return errNoInit
		}
		g.initSeen = true
	}
	if g.inLeft < handleOffset {
		return nil // too short for a handle; pkg/sftp reports the error
	}

	head, err = g.in.Peek(handleOffset)
	if err != nil {
		return err
	}
	kind, size := head[4], binary.BigEndian.Uint32(head[9:])
	if kind != fxpRead && kind != fxpWrite && kind != fxpClose {
		return nil
	}
	if size > maxHandle || g.inLeft < handleOffset+int64(size) {
		return errUnknownHandle
	}
	head, err = g.in.Peek(handleOffset + int(size))
	if err != nil {
		return err
	}
	return g.checkHandle(string(head[handleOffset:]), kind)
}

func (g *handleFilter) checkHandle(handle string, kind byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.handles[handle]
	if kind == fxpClose {
		delete(g.handles, handle)
		return nil
	}
	if !known {
		return errUnknownHandle
	}
	return nil
}

// Write sends the server's answers and remembers the handles in them. pkg/sftp writes an answer with a handle in one
// call, and never two messages in one call.
func (g *handleFilter) Write(b []byte) (int, error) {
	if g.outLeft == 0 && len(b) > 4 {
		g.outLeft = 4 + int64(binary.BigEndian.Uint32(b))
		if b[4] == fxpHandle && len(b) > handleOffset {
			g.mu.Lock()
			g.handles[string(b[handleOffset:])] = true
			g.mu.Unlock()
		}
	}
	g.outLeft -= min(g.outLeft, int64(len(b)))
	return g.ch.Write(b)
}

// Close closes the channel.
func (g *handleFilter) Close() error { return g.ch.Close() }
