package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestFewLinesAreCompiledAgain: if a package has internal tests, and its other tests start a coordinator, Go compiles
// all packages between the two once more.
func TestFewLinesAreCompiledAgain(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const limit = 5000
	const format = `{{$p := .}}{{if .ForTest}}{{range .GoFiles}}{{$p.ForTest}}|{{$p.ImportPath}}|{{$p.Dir}}/{{.}}
{{end}}{{end}}`
	list := exec.Command("go", "list", "-test", "-deps", "-f", format, module+"/...")
	testenv.DependOn(repository)
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}

	lines := map[string]int{}
	for row := range strings.Lines(string(out)) {
		fields := strings.SplitN(strings.TrimSuffix(row, "\n"), "|", 3)
		if len(fields) < 3 {
			continue
		}
		tested, file := fields[0], filepath.Clean(fields[2])
		if compiled, _, _ := strings.Cut(fields[1], " "); strings.TrimSuffix(compiled, "_test") == tested {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines[tested] += bytes.Count(text, []byte("\n"))
	}

	if len(lines) == 0 {
		t.Error("go list names no package that is compiled again; the test must have misread it")
	}
	for tested, n := range lines {
		if n > limit {
			t.Errorf("the tests of %s compile %d lines of other packages again, want at most %d; "+
				"move the tests that start a coordinator to a folder of their own", tested, n, limit)
		}
	}
}
