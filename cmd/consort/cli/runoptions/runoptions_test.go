package runoptions

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli/project"
)

// newProject returns the directory "scripts" of a project with a consort.toml.
func newProject(t *testing.T, text string) project.Dir {
	t.Helper()
	outer, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"p/consort.toml": text}
	for _, p := range strings.Fields("key p/.env p/.ssh/id p/data/a.fits p/data/b.fits p/scripts/in/x p/env/r.txt p/bad/ok p/ok/x") {
		files[p] = "x"
	}
	for p, content := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(outer, p)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(outer, p), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{
		"out": "../key", "secret": ".ssh", "bad/key": "../../key", "via": "bad", "ok/data": "../data", "ok/loop": ".",
	} {
		if err := os.Symlink(target, filepath.Join(outer, "p", link)); err != nil {
			t.Fatal(err)
		}
	}
	return project.Dir{Here: filepath.Join(outer, "p", "scripts"), Levels: 1}
}

func TestRead(t *testing.T) {
	for text, want := range map[string]string{
		"[run]\nwith = ['data', 'scripts/in']\nmemory = '8GiB'":     "[{with [../data in]} {memory [8 GiB]}]",
		"\ufeff[run]\r\nwith = 'data/*.fits'\r\nsite = 'tycho'\r\n": "[{with [../data/a.fits ../data/b.fits]} {site [tycho]}]",
		"[run]\ncores = 4\ngpus = 0\nduration = '90m'":              "[{cores [4]} {gpus [0]} {duration [1h30m]}]",
		"run.packages = 'env/r.txt'":                                "[{packages [../env/r.txt]}]",
		"[run]\npackages = 'current'":                               "[{packages [current]}]",
		"[run]\nwith = ['ok', 'later']":                             "[{with [../ok]}]",
		"[run]\nwith = ['bad']\nwithout = ['key']":                  "[{without [key]} {with [../bad]}]",
		"[other]\nwith = ['/']":                                     "[]",
		"not TOML at all":                                           "[]",
		"format = 2\n[run]\ncommand = ['x']":                        "[]",

		"[run]\nwith = ['../key']":   "run.with: ../key is outside the project",
		"[run]\nwith = ['/etc']":     "is outside the project",
		"[run]\nwith = ['~/.ssh']":   "is outside the project",
		"[run]\nwith = ['.env']":     ".env is hidden",
		"[run]\nwith = ['.ss*/id']":  "is hidden",
		"[run]\nwith = ['out']":      "../out leads out of the project",
		"[run]\nwith = ['secret']":   "leads to a hidden path",
		"[run]\nwith = ['via']":      "../via/key leads out of the project",
		"[run]\nwith = ['.']":        "name it on the command line",
		"[run]\npackages = 'out'":    "leads out of the project",
		"[run]\npackages = '.env'":   "is hidden",
		"[run]\npackages = 'no.txt'": "there is no file no.txt",
		"[run]\nmemmory = '1GiB'":    "../consort.toml:2: run.memmory: unknown key",
		"[run\ncores = 1":            "../consort.toml:1",
		"[Run]\ncores = 1":           "in lower case",
		"# [run]\n[x]":               "[]",
		"[run]\ncores = 0":           "run.cores: must be a positive number",
		"[run]\nwith = [1]":          "must be a list of strings",
		"[run]\nwith = [data]":       "../consort.toml:2",
	} {
		file, err := Read(newProject(t, text), nil)
		got := fmt.Sprint(file.Options)
		if err != nil {
			got = err.Error()
		}
		if isRefusal := want[0] != '['; got != want && !(isRefusal && strings.Contains(got, want)) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestPatternsAreRelativeToTheTop(t *testing.T) {
	dir := newProject(t, "[run]\nwithout = ['*.png', 'data/*.fits', 'scripts/in/x', '**/old/*', './env']")
	file, err := Read(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range map[string]bool{
		"a.png": true, "../paper/b.png": true, "../data/a.fits": true, "data/a.fits": false, "in/x": true, "../in/x": false,
		"old/a": true, "../b/old/a": true, "../env/r.txt": true, "env/r.txt": false,
	} {
		if got := dir.Excludes(file.Options[0].Values, p); got != want {
			t.Errorf("%s: left out is %v, want %v; patterns: %q", p, got, want, file.Options[0].Values)
		}
	}
}
