package coordtest

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/openid/openidtest"
)

// Browser opens pages as a browser does, with cookies.
type Browser struct {
	*Node
	t       *testing.T
	Session string            // value of its cookie; "" without a login
	cookies map[string]string // the others
}

// NewBrowser returns a browser without a login.
func NewBrowser(t *testing.T, n *Node) *Browser {
	return &Browser{Node: n, t: t, cookies: map[string]string{}}
}

// Send sends a request as a browser does, and keeps the session of the answer.
func (b *Browser) Send(r Request) *Answer {
	b.t.Helper()
	cookies := "consort-session=" + b.Session
	for name, value := range b.cookies {
		cookies += "; " + name + "=" + value
	}
	r.Header = http.Header{
		"Accept": {"text/html,application/xhtml+xml,*/*;q=0.8"}, "Cookie": {cookies},
		"Sec-Fetch-Site": {"same-origin"},
	}
	a := b.Do(r)
	for _, c := range (&http.Response{Header: a.Header}).Cookies() {
		switch {
		case c.Name == "consort-session":
			b.Session = c.Value
		case c.Value == "":
			delete(b.cookies, c.Name)
		default:
			b.cookies[c.Name] = c.Value
		}
	}
	return a
}

// Open returns a page, which must have the status.
func (b *Browser) Open(status int, path string) string {
	b.t.Helper()
	a := b.Send(Request{Method: "GET", Path: path})
	if a.Status != status {
		b.t.Fatalf("%s: status %d, want %d: %s", path, a.Status, status, a.Text())
	}
	return a.Text()
}

// Submit sends a form and returns the address of the next page.
func (b *Browser) Submit(path string, pairs ...string) string {
	b.t.Helper()
	a := b.Send(Form(path, pairs...))
	if a.Status != http.StatusSeeOther {
		b.t.Fatalf("%s: status %d: %s", path, a.Status, a.Text())
	}
	return a.Header.Get("Location")
}

// SendFrom sends a form to a path as the page at another address would, for a user. An equal form is a new one, unless it
// has the same field form.once.
func (b *Browser) SendFrom(address, user, path string, pairs ...string) *Answer {
	b.t.Helper()
	stamp := []string{"form.once", rand.Text(), "form.page", address, "form.login", user}
	return b.Send(Form(path, append(stamp, pairs...)...))
}

// Login logs in with a token.
func (b *Browser) Login(token string) *Browser {
	b.t.Helper()
	b.Submit("/login", "token", token)
	return b
}

// LoginAt logs in at the provider of [openid], as the person that the provider has now. It returns the answer to the
// browser's return from there.
func (b *Browser) LoginAt(p *openidtest.Provider) *Answer {
	b.t.Helper()
	there := b.Send(Request{Method: "GET", Path: "/login/openid"}).Header.Get("Location")
	return b.Send(Request{Method: "GET", Path: "/login/openid/callback?" + p.LogIn(there).Encode()})
}

// CheckHas checks that a page has each of some texts.
func CheckHas(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			t.Errorf("the page lacks %q:\n%s", text, page)
		}
	}
}

// Follow opens an event stream. site is the value of Sec-Fetch-Site. The caller calls stop at the end.
func (b *Browser) Follow(path, site string) (answer *http.Response, stop func()) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, b.URL+path, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header = http.Header{"Cookie": {"consort-session=" + b.Session}, "Sec-Fetch-Site": {site}}
	answer, err = b.Client.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	return answer, func() {
		cancel()
		_ = answer.Body.Close()
	}
}
