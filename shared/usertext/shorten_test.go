package usertext

import "testing"

func TestShorten(t *testing.T) {
	for _, c := range []struct {
		text                    string
		limit                   int
		clipped, bytes, letters string
	}{
		{"", 0, "", "", ""},
		{"abc", 3, "abc", "abc", "abc"},
		{"abcd", 3, "abc", "abc…", "ab…"},
		{"äöü", 3, "ä", "ä…", "äöü"},
		{"äöüß", 3, "ä", "ä…", "äö…"},
		{"🔭🔭", 1, "", "…", "…"},
	} {
		got := [3]string{Clip(c.text, c.limit), ShortenBytes(c.text, c.limit), Shorten(c.text, c.limit)}
		if want := [3]string{c.clipped, c.bytes, c.letters}; got != want {
			t.Errorf("%q with the limit %d: got %q, want %q", c.text, c.limit, got, want)
		}
	}
}
