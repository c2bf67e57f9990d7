package jobpage

import (
	"testing"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
)

func TestLinksEnd(t *testing.T) {
	h := &Handlers{Config: Config{LinkKey: []byte("key")}}
	now := time.Unix(1_700_000_000, 0)
	link := fileLink{Job: "j1", Result: "a/b", User: auth.Principal{Name: "ada", Link: "00ff"}}
	token := h.signLink(link, now)
	for _, c := range []struct {
		name  string
		h     *Handlers
		token string
		at    time.Time
		valid bool
	}{
		{"new", h, token, now, true},
		{"just before its end", h, token, now.Add(page.LinkLife - time.Second), true},
		{"at its end", h, token, now.Add(page.LinkLife), false},
		{"of another cluster", &Handlers{Config: Config{LinkKey: []byte("other")}}, token, now, false},
		{"cut", h, token[:20], now, false},
		{"empty", h, "", now, false},
	} {
		if got := c.h.checkLink(c.token, c.at); (got != nil) != c.valid || c.valid && *got != link {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}
