package joblog

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli/project"
)

func TestPathsOfTheUser(t *testing.T) {
	const copied = "/scratch/agent/j01/work/_/_/_/_/_/_/_/"
	paths := NewPaths(project.Dir{Here: "/home/ada/my paper/scripts", Levels: 1}, 0)
	for log, want := range map[string]string{
		`  File "` + copied + `my paper/scripts/fit.py", line 3` + "\n": `  File "fit.py", line 3` + "\n",
		copied + "my paper/lib/model.py:7: RuntimeWarning":              "../lib/model.py:7: RuntimeWarning",
		"at (" + copied + "consort-work/a/b.jl:1)":                      "at (a/b.jl:1)",
		"cannot open " + copied + "consort-work/x":                      "cannot open x",
		`File "/usr/lib/python3/os.py"`:                                 `File "/usr/lib/python3/os.py"`,
		"above: " + copied + "other/x":                                  "above: " + copied + "other/x",
	} {
		for cut := range len(log) {
			var got bytes.Buffer
			w := paths.Writer(&got)
			w.Write([]byte(log[:cut]))
			w.Write([]byte(log[cut:]))
			w.Close()
			if got.String() != want {
				t.Errorf("%q, cut at %d: got %q, want %q", log, cut, got.String(), want)
			}
		}
	}
}

func TestProgressIsNotHeldBack(t *testing.T) {
	var got bytes.Buffer
	NewPaths(project.Dir{Here: "/p"}, 0).Writer(&got).Write([]byte("\r 10/100"))
	if got.String() != "\r 10/100" {
		t.Errorf("got %q before the log has ended, want the progress", got.String())
	}
}

func TestLacking(t *testing.T) {
	dir := project.Dir{Here: t.TempDir()}
	for _, p := range []string{"raw/n1/a.fits", "cal/flat.fits", "cal/dark 2.fits", ".env", "model.o", "out.txt", "fit.py"} {
		if err := os.MkdirAll(filepath.Dir(dir.Local(p)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir.Local(p), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sent := map[string]string{"raw": "", "cal": "", "cal/flat.fits": "1", "fit.py": "2"}

	for log, want := range map[string]string{
		"FileNotFoundError: [Errno 2] No such file or directory: 'raw/n1/a.fits'": "raw",
		"cat: 'raw/*/*.fits': No such file or directory":                          "raw",
		"FileNotFoundError: cal/dark 2.fits not found.":                           "",
		"Fortran runtime error: Cannot open file 'cal/dark 2.fits': No such file": "cal/dark 2.fits",
		"fit.py: 2: .: cannot open ./.env: No such file":                          ".env",
		"make: *** No rule to make target 'raw/n1/a.fits', needed by 'x'.  Stop.": "raw",
		"make: *** [Makefile:2: model.o] Error 1":                                 "",
		"cannot append to out.txt":                                                "",
		"cannot open typo.fits, cal/flat.fits or /etc/passwd":                     "",
	} {
		got := Lacking(log, dir, sent, func(p string) bool { return p == "out.txt" })
		if strings.Join(got, "|") != want {
			t.Errorf("%s: got %q, want %q", log, got, want)
		}
	}
}

func TestLacksGit(t *testing.T) {
	for log, want := range map[string]bool{
		"fatal: not a git repository (or any of the parent directories): .git":        true,
		`top = next(p for p in parents if (p / ".git").exists())` + "\nStopIteration": true,
		"see https://example.org/model.git for help\n":                                false,
		"cannot open ./.gitignore\n":                                                  false,
	} {
		if got := LacksGit(log); got != want {
			t.Errorf("%q: got %v, want %v", log, got, want)
		}
	}
}

func TestLacksProgram(t *testing.T) {
	for log, want := range map[string]bool{
		"in _execute_child\nFileNotFoundError: [Errno 2] No such file or directory: 'gnuplot'": true,
		"sh: 1: gnuplot: not found":                    true,
		"ModuleNotFoundError: No module named 'emcee'": false,
	} {
		if got := LacksProgram(log); got != want || !LacksSoftware(log) {
			t.Errorf("%q: got %v, want %v, and missing software", log, got, want)
		}
	}
}
