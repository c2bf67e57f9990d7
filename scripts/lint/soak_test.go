package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func readRepositoryFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(testenv.RepositoryPath(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A test that was left to the soak would never run if no part named its package.
func TestSoakRunsEveryPackage(t *testing.T) {
	parts := strings.Fields(readRepositoryFile(t, "scripts/soak.mk"))
	call := regexp.MustCompile(`testenv\.(Soak|SoakExcept|SoakTier|NewVersityGateway)\(`)

	checked := 0
	err := filepath.WalkDir(testenv.RepositoryPath("."), func(path string, entry os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{"node_modules", ".cache", ".git"}, entry.Name()) {
			return filepath.SkipDir
		}

		file := strings.TrimPrefix(path, testenv.RepositoryPath(".")+"/")
		if strings.HasSuffix(file, "_test.go") && call.MatchString(readRepositoryFile(t, file)) {
			checked++
			if !slices.Contains(parts, "./"+filepath.Dir(file)) {
				t.Errorf("%s has a test for the soak; want its package in a part of scripts/soak.mk", file)
			}
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Errorf("found %d files with tests for the soak, and the error %v; want many files", checked, err)
	}
}

func TestSoakPartsExist(t *testing.T) {
	rules := readRepositoryFile(t, "scripts/soak.mk")
	lines := regexp.MustCompile(`\)\s+echo ([a-z -]+) ;;`).FindAllStringSubmatch(readRepositoryFile(t, "scripts/soak-parts"), -1)
	if len(lines) == 0 {
		t.Fatal("found no parts in scripts/soak-parts, want many")
	}

	for _, line := range lines {
		for _, part := range strings.Fields(line[1]) {
			if part != "all" && !strings.Contains(rules, "\nsoak-"+part+":") {
				t.Errorf("scripts/soak-parts names the part %q; want a rule for it in scripts/soak.mk", part)
			}
		}
	}
}

func TestSoakPartsOfChanges(t *testing.T) {
	testenv.Need(t, "git")
	const begin = `
		git init -q
		mkdir -p docs/developers scripts/browser cmd/consort/clustertest
		echo old | tee scripts/browser/run.mjs >go.mod
		commit() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test; }
		commit
		git tag start`

	cases := []struct{ name, change, since, want string }{
		{"nothing", "", "start", ""},
		{"a page for developers", "echo >docs/developers/testing.md", "start", ""},
		{"an uncommitted edit", "echo >scripts/browser/run.mjs", "start", "soak-browser soak-clients"},
		{"a new file", "echo >'cmd/consort/clustertest/ä b.go'", "start", "soak-cluster"},
		{"a committed move", "git mv scripts/browser/run.mjs cmd/consort/clustertest; commit", "start", "soak-browser soak-clients soak-cluster"},
		{"a file without a pattern", "echo >go.mod; echo >scripts/browser/run.mjs", "start", "soak"},
		{"no commit", "", "", `"" is not a commit. Example: make soak-changed SINCE=origin/main status 2`},
	}
	for _, c := range cases {
		script := begin + "\n" + c.change + "\n" + `"$0" "$1" || echo status $?`
		sh := exec.Command("sh", "-ec", script, testenv.RepositoryPath("scripts/soak-parts"), c.since)
		sh.Dir = t.TempDir()
		out, err := sh.CombinedOutput()
		if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != c.want {
			t.Errorf("%s: got %q and %v, want %q", c.name, got, err, c.want)
		}
	}
}
