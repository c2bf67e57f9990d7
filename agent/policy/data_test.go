package policy

import (
	"path/filepath"
	"strings"
	"testing"
)

var testData = []Data{{URL: "https://a.org/pub/", Path: "/pub"}, {URL: "https://a.org/pub/raw/", Path: "/raw"}}

// dataPaths has the path for each URL; it is empty if the URL is not in a data folder.
var dataPaths = map[string]string{
	"https://a.org/pub/x/m%2031":       "/pub/x/m 31",
	"https://A.org.:443/pub/x#y":       "/pub/x",
	"https://a.org/pub/raw/x":          "/raw/x",
	"https://a.org/pub/%252e%252e/x":   "/pub/%2e%2e/x",
	"https://a.org/pub/../x":           "",
	"https://a.org/pub/%2e%2E/x":       "",
	"https://a.org/pub/..%2fx":         "",
	"https://a.org/pub%2Fx":            "",
	"https://a.org/pub//etc/passwd":    "",
	"https://a.org/pub/x%00":           "",
	"https://a.org/pub/":               "/pub",
	"https://a.org/pub/x/":             "/pub/x",
	"https://a.org/pub/raw":            "/raw",
	"https://a.org/pub//":              "",
	"https://a.org/pub/x?cutout":       "",
	"https://a.org/public/x":           "",
	"http://a.org/pub/x":               "",
	"https://a.org:8443/pub/x":         "",
	"https://a.org.evil.example/pub/x": "",
	"https://a.org@evil.example/pub/x": "",
	"https://\u0430.org/pub/x":         "",
}

func TestFindData(t *testing.T) {
	p := Policy{Data: testData, Allow: []Rule{{Definition: "code"}}}
	for address, want := range dataPaths {
		if folder, name, _ := FindData(testData, address); filepath.Join(folder, name) != want {
			t.Errorf("%s is %q in %q, want %q", address, name, folder, want)
		}
		if _, err := p.Match(Request{Definition: "code", URLs: []string{address}}); (err == nil) != (want != "") {
			t.Errorf("a job with %s: %v", address, err)
		}
	}
}

func FuzzFindData(f *testing.F) {
	for address := range dataPaths {
		f.Add(address)
	}
	f.Fuzz(func(t *testing.T, address string) {
		if _, name, found := FindData(testData, address); found && (!filepath.IsLocal(name) || filepath.Clean(name) != name) {
			t.Errorf("%q has the name %q", address, name)
		}
	})
}

func TestDataMistakes(t *testing.T) {
	const good = "[[data]]\nurl = 'https://a.org/'\npath = '/a'\n"
	for text, want := range map[string]string{
		strings.Replace(good, "a.org", "*", 1):      "must name its host",
		strings.Replace(good, "org/", "org/pub", 1): `end in "/"`,
		strings.Replace(good, "'/a'", "'a'", 1):     "not an absolute path",
		good + good:                                 "duplicate",
		"unpack.max_size = '0 B'":                   "the value is 0",
	} {
		if _, err := Parse("policy.toml", []byte("format = 1\n"+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
