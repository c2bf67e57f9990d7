package attempts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/peer"
	"consort/coordinator/sftpserver"
)

// ErrUploadAway means that the node with the files of an upload cannot continue it. The site sends them to another one.
var ErrUploadAway = errors.New("the coordinator that received the outputs cannot continue their upload")

const (
	// A node that works on a forwarded call sends a space every signEvery. After maxSilence without one, it is away.
	signEvery  = 2 * time.Second
	maxSilence = 20 * time.Second
	// sendTimeout limits the sending of a forwarded call, and of its answer.
	sendTimeout = 2 * time.Minute
)

// keptErrors keep their identity between nodes, by these permanent names. All others become ErrUploadAway.
var keptErrors = map[string]error{
	"sealed": sftpserver.ErrSealed, "manifest": sftpserver.ErrManifest, "not-safe": content.ErrNotSafe,
}

// uploadCall is a function that must run on the node that received the files of an attempt. It is forwarded as a
// stream, because a seal can be too large and too slow for a call between peers.
type uploadCall[Q, A any] struct {
	cfg      *Config
	protocol string
	here     func(context.Context, Attempt, Q) (A, error)
}

type forwarded[Q any] struct {
	Attempt Attempt
	Request Q
}

type outcome[A any] struct {
	Answer      A
	Error, Kind string // Kind: a name in keptErrors, or empty
}

func newUploadCall[Q, A any](
	cfg *Config, protocol string, here func(context.Context, Attempt, Q) (A, error),
) uploadCall[Q, A] {
	c := uploadCall[Q, A]{cfg, protocol, here}
	cfg.Port.HandleStreams(protocol, c.serve)
	return c
}

// at runs the function on a node, or on this one if the id is empty. The caller has checked the lease.
func (c uploadCall[Q, A]) at(ctx context.Context, node string, a Attempt, request Q) (A, error) {
	if node == "" || node == c.cfg.Node {
		return c.here(ctx, a, request)
	}
	var out outcome[A]
	switch err := c.forward(ctx, node, forwarded[Q]{a, request}, &out); {
	case ctx.Err() != nil:
		return out.Answer, ctx.Err()
	case err == nil && out.Error == "":
		return out.Answer, nil
	case keptErrors[out.Kind] == content.ErrNotSafe && c.canStore(ctx): // the problem is only on that node
		return out.Answer, ErrUploadAway
	case keptErrors[out.Kind] != nil:
		return out.Answer, fmt.Errorf("%w (node %s: %s)", keptErrors[out.Kind], node, out.Error)
	default:
		c.cfg.Logger.Warn("cannot continue an upload to another node", "job", a.Job, "error", err, "answer", out.Error)
		return out.Answer, ErrUploadAway
	}
}

// canStore reports whether this node can make a new file safe. Housekeeping removes the one that it tries.
func (c uploadCall[Q, A]) canStore(ctx context.Context) bool {
	text := rand.Text()
	_, err := c.cfg.Files.Put(ctx, strings.NewReader(text), int64(len(text)))
	return err == nil
}

func (c uploadCall[Q, A]) forward(ctx context.Context, node string, call forwarded[Q], out *outcome[A]) error {
	m, isMember := c.cfg.Replica.Member(node)
	if !isMember {
		return peer.ErrUnreachable
	}
	conn, err := c.cfg.Port.OpenStream(ctx, m.At(), c.protocol)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := json.NewEncoder(timedConn{conn}).Encode(call); err != nil {
		return err
	}
	return json.NewDecoder(timedConn{conn}).Decode(out)
}

func (c uploadCall[Q, A]) serve(ctx context.Context, caller string, conn net.Conn) {
	conn = timedConn{conn}
	var call forwarded[Q]
	if _, isMember := c.cfg.Replica.Member(caller); !isMember || json.NewDecoder(conn).Decode(&call) != nil {
		return
	}

	done := make(chan outcome[A])
	go func() { done <- newOutcome(c.here(ctx, call.Attempt, call.Request)) }()
	for { // the work continues without the caller, because the site will ask again
		select {
		case out := <-done:
			_ = json.NewEncoder(conn).Encode(out)
			return
		case <-time.After(signEvery):
			_, _ = conn.Write([]byte(" "))
		}
	}
}

func newOutcome[A any](answer A, err error) outcome[A] {
	if err == nil {
		return outcome[A]{Answer: answer}
	}
	out := outcome[A]{Error: err.Error()}
	for kind, kept := range keptErrors {
		if errors.Is(err, kept) {
			out.Kind = kind
		}
	}
	return out
}

// timedConn has a time limit for each read and write.
type timedConn struct{ net.Conn }

func (c timedConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(maxSilence)) // Read reports a closed connection
	return c.Conn.Read(p)
}

func (c timedConn) Write(p []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(sendTimeout))
	return c.Conn.Write(p)
}
