package live

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
)

const (
	// maxStreams is how many streams one user can have open. At the limit, further pages are not live.
	maxStreams = 20
	// maxAnonymousStreams is the same for all anonymous users together.
	maxAnonymousStreams = 1000
	// Heartbeat keeps proxies from closing a stream without events.
	Heartbeat = 15 * time.Second
	// pulse is how often a page learns that its server works. script/live.ts waits a little more than twice as long.
	pulse = 5 * time.Second
	// streamTime is how long a stream lasts. Then the browser connects again, and its user's rights are checked again.
	streamTime = 5 * time.Minute

	// EventStream is the media type of server-sent events.
	EventStream = "text/event-stream"
)

// Stream answers with the updates of a page, as server-sent events. fingerprint is that of the parts that the page has.
func (f *Feeds) Stream(c *fiber.Ctx, s Source, fingerprint string) error {
	if site := c.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" {
		return &httperror.Error{
			Status: http.StatusForbidden, Code: "foreign-origin", Message: "pages of other origins cannot receive " +
				"this page's live updates",
		}
	}
	s.Key = fmt.Sprintf("%#v %q %s", request.Principal(c), request.Base(c), s.Key) // never share between users
	return f.Open(c, func(ctx context.Context, w *bufio.Writer, flush func() error) {
		used := f.join(ctx, s)
		defer f.leave(s.Key, used)
		f.send(ctx, w, flush, used, fingerprint)
	})
}

// Open answers with a stream of server-sent events, within the limits of the user. write must not use the request. It
// returns when ctx ends or flush fails.
func (f *Feeds) Open(c *fiber.Ctx, write func(ctx context.Context, w *bufio.Writer, flush func() error)) error {
	c.Set(fiber.HeaderCacheControl, "no-store")
	if c.Method() == fiber.MethodHead {
		c.Set(fiber.HeaderContentType, EventStream)
		return nil
	}
	user := request.Principal(c).Owner()
	if !f.enter(user) {
		return jobs.ErrBusy
	}
	request.Meter(c).ReleaseAll()
	ctx, stop := request.ClientContext(c)
	c.Set("X-Accel-Buffering", "no") // for nginx

	return response.Stream(c, EventStream, func(w *bufio.Writer, flush func() error) {
		defer f.exit(user)
		defer stop()
		ctx, cancel := context.WithTimeout(ctx, streamTime)
		defer cancel()
		_, _ = w.WriteString("retry: 2000\n\n") // errors of w appear in flush
		write(ctx, w, flush)
	})
}

// send writes the updates of a feed until ctx ends, the client disconnects or the feed fails.
func (f *Feeds) send(ctx context.Context, w *bufio.Writer, flush func() error, used *feed, fingerprint string) {
	tick := time.NewTicker(pulse)
	defer tick.Stop()
	for version := 0; ; {
		data, newest, changed, err := used.next(version, fingerprint)
		if err != nil {
			return
		}
		version = newest
		if data != nil {
			_, _ = w.WriteString("data: ")
			_, _ = w.Write(data) // JSON has no line breaks
			_, _ = w.WriteString("\n\n")
		}
		if version > 0 { // a feed that has no parts yet may still fail
			f.writePulse(w)
		}
		if flush() != nil {
			return
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
		}
	}
}

// writePulse tells a page whether it is up to date. Scripts cannot see the comments of a stream, so this is an event.
func (f *Feeds) writePulse(w *bufio.Writer) {
	event := "alive"
	if f.quorum() != nil {
		event = "no-quorum"
	}
	_, _ = w.WriteString("event: " + event + "\ndata:\n\n")
}

func (f *Feeds) enter(user string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	limit := maxStreams
	if user == "" {
		limit = maxAnonymousStreams
	}
	if f.byUser[user] >= limit {
		return false
	}
	f.byUser[user]++
	return true
}

func (f *Feeds) exit(user string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byUser[user]--; f.byUser[user] == 0 {
		delete(f.byUser, user)
	}
}
