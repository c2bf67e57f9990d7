package api

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/page"
)

// An answer is kept for a double click. It can have a secret that is stored nowhere else. Later, its page could show a
// state that is no longer true.
const (
	formAnswerLife  = 15 * time.Second
	formAnswerBytes = 8 << 20 // of all
)

// formAnswers has the latest answers of this node to forms that have changed something.
type formAnswers struct {
	mu    sync.Mutex
	busy  map[string]chan struct{} // by key; closed when the request has ended
	kept  []*formAnswer            // the oldest first
	bytes int
}

type formAnswer struct {
	key      string
	time     time.Time
	sessions []string // the browser's before and after the answer. No other browser gets it, nor this one after a logout
	header   fasthttp.ResponseHeader
	body     []byte
}

func (a *formAnswer) size() int { return len(a.body) + 2<<10 }

func newFormAnswers() *formAnswers { return &formAnswers{busy: map[string]chan struct{}{}} }

// lock waits until no other request has the key.
func (f *formAnswers) lock(key string) (unlock func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.busy[key] != nil {
		other := f.busy[key]
		f.mu.Unlock()
		<-other
		f.mu.Lock()
	}
	ended := make(chan struct{})
	f.busy[key] = ended
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.busy, key)
		close(ended)
	}
}

func sessionOf(c *fiber.Ctx) string { return strings.Join(page.Sessions(c), " ") }

// keep stores the answer to a request.
func (f *formAnswers) keep(c *fiber.Ctx, key string) {
	if c.Response().IsBodyStream() || c.Response().StatusCode() >= http.StatusBadRequest {
		return
	}
	a := &formAnswer{key: key, time: time.Now(), sessions: []string{sessionOf(c)}, body: bytes.Clone(c.Response().Body())}
	if session := page.NewSession(c); session != "" {
		a.sessions = append(a.sessions, session)
	}
	c.Response().Header.CopyTo(&a.header)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept = append(f.kept, a)
	f.bytes += a.size()
	f.forgetOld()
}

// forgetOld keeps the answers within their limits. The caller holds mu.
func (f *formAnswers) forgetOld() {
	for len(f.kept) > 0 && (f.bytes > formAnswerBytes || time.Since(f.kept[0].time) > formAnswerLife) {
		f.bytes -= f.kept[0].size()
		f.kept = slices.Delete(f.kept, 0, 1)
	}
}

// repeat gives the answer again, and reports whether there is one.
func (f *formAnswers) repeat(c *fiber.Ctx, key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetOld()
	for _, a := range f.kept {
		if a.key == key && slices.Contains(a.sessions, sessionOf(c)) {
			a.header.CopyTo(&c.Response().Header)
			c.Response().SetBody(a.body)
			return true
		}
	}
	return false
}
