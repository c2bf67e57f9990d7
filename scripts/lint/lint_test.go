package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestFindsMistakesInNewFiles adds files with mistakes to a clone, and checks which of them are reported.
func TestFindsMistakesInNewFiles(t *testing.T) {
	testenv.Need(t, "git", "node")
	if _, err := os.Stat("node_modules/installed"); err != nil {
		testenv.Skip(t, "needs the checkers: run scripts/lint/install")
	}
	clone := t.TempDir()
	if out, err := exec.Command("git", "clone", "-q", testenv.RepositoryPath("."), clone).CombinedOutput(); err != nil {
		t.Fatalf("git clone: %v\n%s", err, out)
	}
	// Check out the first release, so that only the files below are new. "make lint" checks the others.
	checkout := exec.Command("git", "-C", clone, "checkout", "-q", testenv.Releases(t)[0].Commit)
	if out, err := checkout.CombinedOutput(); err != nil {
		t.Fatalf("git checkout: %v\n%s", err, out)
	}

	const untyped, wrongType = "def f(x):\n    return x\n", "export const n: number = \"one\";\n"
	const pages = "coordinator/api/page/script/"
	files := []struct{ path, text, want string }{
		{"examples/my code/unused.py", "import os\n", "F401"},
		{"examples/testdata/undefined.py", "print(x)\n", "F821"},
		{"examples/untyped.py", untyped, "no-untyped-def"},
		{"examples/tool", "#!/usr/bin/env python3\nn: int = 'one'\n", "[assignment]"},
		{"examples/unquoted.sh", "#!/bin/sh\nrm $1\n", "SC2086"},
		{"examples/run", "#!/usr/bin/env bash\ncd somewhere\n", "SC2164"},
		{pages + "wrong.ts", wrongType, "TS2322"},
		{"scripts/browser/unused.test.mjs", "const unused = 1;\n", "no-unused-vars"},

		{"examples/test_untyped.py", untyped, ""},
		{pages + "wrong.test.ts", wrongType, ""},
		{pages + "imports-old.ts", "export { n } from \"./times\";\n", ""},
		{pages + "times.ts", wrongType, ""}, // the first release has this file and the next ones
		{"shared/testenv/mailserver.py", "import os\n" + untyped, ""},
		{"scripts/fuzz", "#!/bin/sh\nrm $1\n", ""},
	}
	for _, f := range files {
		path := filepath.Join(clone, f.path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(f.text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	lint := exec.Command(testenv.RepositoryPath("scripts/lint/run"))
	lint.Dir = clone
	out, err := lint.CombinedOutput()
	t.Logf("%s", out)
	if want := "failed: ruff mypy shellcheck eslint tsc"; err == nil || !strings.Contains(string(out), want) {
		t.Errorf("the error is %v, want one, and the line %q", err, want)
	}
	for _, f := range files {
		named := strings.Contains(string(out), f.path)
		if named != (f.want != "") || !strings.Contains(string(out), f.want) {
			t.Errorf("%s: reported = %t, want the finding %q", f.path, named, f.want)
		}
	}
}
