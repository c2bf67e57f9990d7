package definition

import (
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func withOutputs(t *testing.T, format, keys string) *Definition {
	t.Helper()
	return mustParse(t, "format = "+format+"\nname = 'x'\nversion = '1'\ntitle = 'X'\nrun.command = ['x']\n"+keys)
}

// summary returns the paths of each output: "path", "path<target" or "!path" for one that is left out.
func summary(matches []Match) (lines []string) {
	for _, m := range matches {
		var paths []string
		for _, f := range m.Files {
			paths = append(paths, strings.TrimSuffix(f.Path+"<"+f.Target, "<"))
		}
		for _, l := range m.LeftOut {
			paths = append(paths, "!"+l.Path)
		}
		lines = append(lines, strings.Join(paths, " "))
	}
	return lines
}

func TestOwnersOfPaths(t *testing.T) {
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(target)}
	}
	work := WorkFolder{Paths: []string{"/work"}, FS: fstest.MapFS{
		"x.ms/run.log": {}, "x.ms/empty": {Mode: fs.ModeDir}, "a.log": {}, "best.log": link("/work/x.ms/../a.log"),
		"far.log": link("/work-2/a.log"), "up.log": link("../work/a.log"), "via": link("x.ms"), "lib/given.py": {},
		"in/given.log": {}, "in/added.log": {}, "own/changed.log": {}, "tmp/a/b": {},
	}}
	work.Inputs = map[string]bool{"in": true, "in/given.log": true, "own": true, "own/changed.log": true}
	const keys = `files = ["lib/given.py"]
input = [{ name = "in", multiplicity = "*" }, { name = "own", multiplicity = "*", writable = true }]
output = [
  { name = "a", main = true, file = "[xl]*", multiplicity = "*" },
  { name = "b", file = "**/*.log", multiplicity = "*" },
  { name = "c", file = "via/*.log", multiplicity = "*" },
]`
	for format, want := range map[string][]string{
		"1": {"!x.ms", "a.log own/changed.log x.ms/run.log !best.log !far.log !in/added.log !up.log", "!via/run.log"},
		"2": {"x.ms/ x.ms/empty/ x.ms/run.log",
			"a.log best.log<a.log own/changed.log x.ms/run.log !far.log !in/added.log !up.log", "via/run.log<x.ms/run.log"},
	} {
		d := withOutputs(t, format, keys)
		matches, err := d.MatchOutputs(work, Values{})
		if diff := cmp.Diff(want, summary(matches)); err != nil || diff != "" {
			t.Errorf("format %s: %v (-want +got):\n%s", format, err, diff)
		}
		if got := d.NotKept(work, matches); !slices.Contains(got, "tmp/") || slices.Contains(got, "lib/") {
			t.Errorf("format %s: not kept are %q, want tmp/ as a whole, and nothing of the definition", format, got)
		}
	}
}

func TestTypeOfAResult(t *testing.T) {
	d := withOutputs(t, "1", `output = [{ name = "a", main = true, file = "a" },
  { name = "b", file = "b", content_type = "application/octet-stream" }]`)
	types := map[string]string{"m51.FITS": "application/fits", "t.csv.gz": "application/gzip", "a": AnyType}
	for file, want := range types {
		if got, declared := d.Outputs[0].TypeOf(file), d.Outputs[1].TypeOf(file); got != want || declared != AnyType {
			t.Errorf("%s: got %s, and %s with a declared type; want %s and %s", file, got, declared, want, AnyType)
		}
	}
}

// TestLevels fails for a new key until somebody has decided which agents can run it.
func TestLevels(t *testing.T) {
	keys := 0
	for _, table := range []any{
		Definition{}, Licence{}, Person{}, ConfigFile{}, Software{}, Retry{}, Parameter{}, Input{}, Run{}, Exit{}, Output{},
		resourcesTOML{}, inputTOML{},
	} {
		for field := range reflect.TypeOf(table).Fields() {
			if key := field.Tag.Get("toml"); key != "" && key != "-" {
				keys++
			}
		}
	}
	if want := 104; keys != want {
		t.Errorf("definitions have %d keys, want %d: let Definition.Level know the new ones, and count them here", keys, want)
	}
}

func TestLinksThatMultiplyFolders(t *testing.T) {
	files := fstest.MapFS{"s/a.dat": {}}
	for i := range 60 {
		files[fmt.Sprint("s/", i)] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(".")}
	}
	d := withOutputs(t, "2", `output = [{ name = "a", main = true, file = "s/*/*/*/*/*/*.x", multiplicity = "*" }]`)
	matches, err := d.MatchOutputs(WorkFolder{FS: files}, Values{})
	if err != nil || len(matches[0].LeftOut) != 60 {
		t.Errorf("got %v and %d paths that are left out, want each link once", err, len(matches[0].LeftOut))
	}
}

func TestHiddenFoldersThatAPatternEnters(t *testing.T) {
	work := WorkFolder{FS: fstest.MapFS{"deep/a/x.fits": {}, "deep/.cache/b/x.fits": {}}}
	for pattern, want := range map[string]string{"deep/**/*.fits": "deep/.cache", "deep/.cache/**/*.fits": ""} {
		d := withOutputs(t, "2", "output = [{ name = 'a', main = true, multiplicity = '*', file = '"+pattern+"' }]")
		if matches, err := d.MatchOutputs(work, Values{}); err != nil || strings.Join(matches[0].Hidden, " ") != want {
			t.Errorf("%s: got %+v, %v; want the hidden folders %q", pattern, matches, err, want)
		}
	}
}
