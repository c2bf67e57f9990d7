package sweeps

import (
	"regexp"
	"strings"
	"testing"
)

func TestTagsOfFiles(t *testing.T) {
	for refs, want := range map[string]string{
		"@data/a.fits @data/b.fits.gz":                              "a b",
		"@a.fits @a.csv":                                            `a.fits a.csv`,
		"@/data/night-1/image.fits @/data/night-2/image.fits":       "night-1_image night-2_image",
		"https://example.org/m31.fits?key=1":                        "m31",
		"https://example.org/get?id=1 https://example.org/get?id=2": `get-\w{8} get-\w{8}`,
		"@a*b.fits @a?b.fits":                                       `a_b~\w{8} a_b~\w{8}`,
	} {
		var got []string
		for _, tag := range fileTags(strings.Fields(refs)) {
			got = append(got, safeTag(tag))
		}
		if !regexp.MustCompile("^"+want+"$").MatchString(strings.Join(got, " ")) || len(got) == 2 && got[0] == got[1] {
			t.Errorf("%s: got %q, want %s", refs, got, want)
		}
	}
}

func TestTagsLackKeys(t *testing.T) {
	tags := func(key string) []string {
		return fileTags([]string{"https://example.org/get?id=1&token=" + key, "https://example.org/get?id=2&token=" + key})
	}
	if a, b := tags("A"), tags("B"); a[0] != b[0] || a[0] == a[1] {
		t.Errorf("got %q and %q, want two tags that do not depend on the key", a, b)
	}
	if got := fileTags([]string{"https://example.org/get?key=1", "https://example.org/get?key=2"}); got[0] == got[1] {
		t.Errorf("URLs that differ only in their keys: got %q, want two tags", got)
	}
}

func TestNamesCanBeFolders(t *testing.T) {
	for _, text := range []string{"", ".", "..", "../x", "a\x00b", `a\b`, "Ω", strings.Repeat("é", 300)} {
		name := rowName([]string{safeTag(text)})
		if problem := rowNameProblem(name[:min(len(name), maxRowName)]); problem != "" || len(name) > 200 {
			t.Errorf("%q gets the name %q: %s", text, name, problem)
		}
	}
}

func TestNamesThatLookTheSame(t *testing.T) {
	if got, want := rowName([]string{"Mira\u00a0e\u0301", safeTag("e\u0301")}), "Mira é_é"; got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}
