package main

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"consort/shared/testenv"
)

// TestMutantsApply checks that the patches of "make mutants" still fit the code, and that their tests exist.
func TestMutantsApply(t *testing.T) {
	testenv.Need(t, "git", "grep")
	patches, _ := filepath.Glob(filepath.Join(repository, "scripts/mutants/*.patch"))
	if len(patches) < 13 {
		t.Errorf("there are only %d patches", len(patches))
	}
	heading := regexp.MustCompile(`^Mistake: .+\nTest: (\S+) (\w+)\nMessage: .+\n`)
	for _, path := range patches {
		patch := "scripts/mutants/" + filepath.Base(path)
		m := heading.FindStringSubmatch(readPage(t, patch))
		if m == nil {
			t.Fatalf("%s does not begin with %s", patch, heading)
		}
		for _, cmd := range []*exec.Cmd{
			exec.Command("git", "apply", "--check", patch), exec.Command("grep", "-rq", "^func "+m[2]+"(", m[1]),
		} {
			cmd.Dir = repository
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %v; see docs/developers/testing.md\n%s", patch, cmd, err, out)
			}
		}
	}
}
