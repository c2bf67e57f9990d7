package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestSplitIgnored(t *testing.T) {
	for text, want := range map[string][2]int{
		"[htp.a]\nb = 1":           {1, 0},
		"[htp]\n[htp.a]\nb = 1":    {0, 1},
		"htp.a = 1":                {0, 1},
		"nme = 1\n[http.a.b]\nc=1": {1, 1},
	} {
		ignored, err := SplitIgnored(Decode("c.toml", []byte(text), new(sample)))
		if got := [2]int{len(ignored), len(List(err))}; got != want {
			t.Errorf("%q: got %v and %v, want %d warnings and %d errors", text, ignored, err, want[0], want[1])
		}
	}
}

func TestPaths(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", "/home/ada")
	t.Setenv("SCRATCH", "/scratch")
	t.Setenv("UNSET", "")
	if err := os.MkdirAll(filepath.Join(dir, "~", "old"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ path, want, message string }{
		{"data", dir + "/data", ""},
		{"~/consort", "/home/ada/consort", ""},
		{"$SCRATCH/a/${SCRATCH}", "/scratch/a//scratch", ""},
		{"/a~/5$", "/a~/5$", ""},
		{"~/old", dir + "/~/old", "c.toml: data: ~ is not expanded, because the literal path " + dir + "/~/old already exists and remains in use"},
		{"$UNSET/a", "", "c.toml: data: the variable $UNSET is not set"},
		{"~no-such-account/a", "", "cannot find the home directory ~no-such-account"},
	} {
		p, got := Paths{File: "c.toml", Dir: dir}, c.path
		p.Resolve("data", &got)
		message := strings.Join(p.Warnings, "")
		if p.Err() != nil {
			got, message = "", p.Err().Error()
		}
		if got != c.want || !strings.Contains(message, c.message) || (message == "") != (c.message == "") {
			t.Errorf("%s: got %q and %q, want %q and %q", c.path, got, message, c.want, c.message)
		}
	}
}

// TestTextsForPeopleAreReadBack: a rounded size is printed the same after it was read.
func TestTextsForPeopleAreReadBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(0, 1<<62).Draw(t, "n")
		if got, err := ParseDuration(Duration(n).Text()); err != nil || int64(got) != n {
			t.Fatalf("%s: got %d, %v; want %d", Duration(n).Text(), got, err, n)
		}
		if got, err := ParseSize(Size(n).Decimal()); err != nil || got.Decimal() != Size(n).Decimal() {
			t.Fatalf("got %s, %v; want %s", got.Decimal(), err, Size(n).Decimal())
		}
		if got, err := ParseSize(Size(n).Text()); err != nil || got > Size(n) || got.Text() != Size(n).Text() {
			t.Fatalf("got %s, %v; want %s, and at most %d bytes", got.Text(), err, Size(n).Text(), n)
		}
		if std := time.Duration(n); std > 0 { // as in logs
			if got, err := ParseDuration(std.String()); err != nil || got.Std() != std {
				t.Fatalf("got %v, %v; want %v", got.Std(), err, std)
			}
		}
	})
}

func FuzzPaths(f *testing.F) {
	f.Add("~/$HOME/${HOME}$")
	f.Fuzz(func(t *testing.T, written string) {
		p, got := Paths{Dir: "/nowhere"}, written
		if p.Resolve("data", &got); p.Err() == nil && written != "" && !filepath.IsAbs(got) {
			t.Errorf("got %q, want an absolute path", got)
		}
	})
}
