package terminal

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestLines(t *testing.T) {
	for printed, want := range map[string]string{
		"one\r\ntwo \r\n":                   "one|two|",
		"\r98% done\r99% done\rERROR: none": "ERROR: none",
		"99% done\rok":                      "ok% done",
		"99% done\r\x1b[Kok":                "ok",
		"99% done\x1b[2K\x1b[Gok":           "ok",
		"a\nbar\x1b[A\rb":                   "b|bar",
		"12\b\b34":                          "34",
		"\x1b[1;31mred\x1b[0m\a":            "red",
		"\x1b]0;title\atext":                "text",
		"a\xffb\tc":                         "a\uFFFDb c",
	} {
		if got := strings.Join(Lines([]byte(printed)), "|"); got != want {
			t.Errorf("%q is shown as %q, want %q", printed, got, want)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add([]byte("a\x1b[0m\xff\n\x1b[99999C\x1b[9Ab\x1b[J\x1b[1K\x1b["))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := Text(data)
		if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) || strings.TrimSpace(s) != s {
			t.Errorf("%q became %q, want clean text", data, s)
		}
	})
}
