package failover

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	firstCheck = 5 * time.Second // of a request during which no data moves
	checkEvery = 10 * time.Second
)

// shortBody is the size in bytes up to which the body of a request is not watched. It is sent at once anyway, and
// net/http sends it together with the header only if nothing wraps it.
const shortBody = 4 << 10

// ErrLeft ends a request that waits at a node that does not work, while another one does.
var ErrLeft = errors.New("it does not respond, or has no contact with the other coordinators")

// DoWatched sends a request that is safe to repeat. A node that hangs or is cut off looks like one that has no news. So
// the server is checked while no data moves, until the body of the answer is closed. The request fails if the server
// is left.
func (s *Servers) DoWatched(server string, req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	idle := time.NewTimer(firstCheck)
	var watcher sync.WaitGroup
	watcher.Go(func() { cancel(s.watch(ctx, server, idle)) })
	stop := func() { cancel(nil); watcher.Wait() }

	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody && (req.ContentLength <= 0 || req.ContentLength > shortBody) {
		req.Body = &watchedBody{req.Body, idle, func() {}}
	}
	resp, err := s.http.Do(req)
	if err != nil {
		stop()
		return nil, err
	}
	resp.Body = &watchedBody{resp.Body, idle, stop}
	return resp, nil
}

func (s *Servers) watch(ctx context.Context, server string, idle *time.Timer) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-idle.C:
		}
		if s.Check(ctx, server) {
			return ErrLeft
		}
		idle.Reset(checkEvery)
	}
}

// watchedBody delays the check while data moves. On a slow line, the transfer itself could make the check fail.
type watchedBody struct {
	io.ReadCloser
	idle   *time.Timer
	closed func()
}

func (b *watchedBody) Read(p []byte) (int, error) {
	defer b.idle.Reset(firstCheck)
	return b.ReadCloser.Read(p)
}

func (b *watchedBody) Close() error {
	defer b.closed()
	return b.ReadCloser.Close()
}
