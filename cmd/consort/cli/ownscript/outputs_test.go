package ownscript

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTarget(t *testing.T) {
	const here = "/no/project/scripts"
	for _, c := range []struct{ directory, dir, stored, local, why string }{
		{"", here, "m.zarr/.zarray", here + "/m.zarr/.zarray", ""},
		{"", here, ".git/.zarray", here + "/.git/.zarray", whyHidden},
		{"", here, ".zarray/x", here + "/.zarray/x", whyHidden},
		{"", here, ".consort-above/1/figures/a.png", "/no/project/figures/a.png", ""},
		{"", here, ".consort-above/1/.git/config", "/no/project/.git/config", whyHidden},
		{"", here, ".consort-above/1/Makefile", "/no/project/Makefile", whyCode},
		{"", here, ".consort-above/2/a", "/no/a", whyOutside},
		{"", here, ".consort-above/-1/a", here + "/.consort-above/-1/a", whyHidden},
		{"scripts", here, ".consort-above/1/a", "/no/a", whyOutside},
		{"", "/no/d", ".consort-above/1/a", "/no/d/outside/a", ""},
		{"scripts", "/no/d", "a", "/no/d/outside/a", ""},
		{"scripts", "/no/d", ".consort-above/1/a", "/no/d/outside/outside/a", ""},
	} {
		o := Origin{Here: here, Results: c.dir, Directory: c.directory, ProjectLevels: 1}
		if local, why := o.Target(c.dir, c.stored); local != c.local || why != c.why {
			t.Errorf("got %s and %q, want %+v", local, why, c)
		}
	}
}

// TestFetchOptions checks that the command that a user is given delivers all withheld files.
func TestFetchOptions(t *testing.T) {
	few := []string{".rc", "../a[1.txt", "{a,b}.py", "../../r/.h/x", "sub/.rc", "../m.zarr/.zarray", "Makefile"}
	many := few
	for i := range 100 {
		many = append(many, fmt.Sprintf("../out/%d", i), fmt.Sprintf("../%d.png", i), fmt.Sprintf("../out/.%d", i))
	}
	for _, paths := range [][]string{few, many} {
		var withheld []Withheld
		for _, p := range paths {
			withheld = append(withheld, Withheld{Path: p})
		}
		options := FetchOptions(withheld)
		o := Origin{Fetch: strings.Fields(strings.NewReplacer("--fetch", "", "'", "").Replace(options))}
		for _, p := range paths {
			if !o.isAsked(p) || len(o.Fetch) > 10 {
				t.Fatalf("got %s, want a few patterns of which one matches %s", options, p)
			}
		}
	}
}

func TestVanishedFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"named", "z.tmp"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Read(t.Context(), Command{Dir: dir, Words: []string{"cat", "named"}, Account: new(Account), Notef: t.Logf})
	if err != nil {
		t.Fatal(err)
	}

	_ = os.Remove(filepath.Join(dir, "z.tmp"))
	if found, err := s.LeaveOutVanished(); !found || err != nil || len(s.Folder) != 1 || len(s.Origin.Sent) != 1 {
		t.Errorf("without z.tmp: got %v, %v and the files %v, want only the named file", found, err, s.Folder)
	}
	_ = os.Remove(filepath.Join(dir, "named"))
	if _, err := s.LeaveOutVanished(); err == nil {
		t.Error("a file that the command names has vanished, want an error")
	}
}
