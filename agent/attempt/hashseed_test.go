package attempt

import (
	"os"
	"os/exec"
	"testing"

	"consort/shared/definition"
)

// TestHashSeedAfterLaunch: the variable is what a module or an image has left.
func TestHashSeedAfterLaunch(t *testing.T) {
	a := newAttempt(t)
	d := new(definition.Definition)
	if err := os.MkdirAll(a.Dir.Meta(), 0o700); err != nil {
		t.Fatal(err)
	}

	byDefault := a.ForCode(d).HashSeed()
	for variable, want := range map[string][2]string{
		"OTHER=1":            {byDefault + "\n", byDefault},
		"PYTHONHASHSEED=0":   {"0\n", "0"},
		"PYTHONHASHSEED=":    {"\n", "random"},
		"PYTHONHASHSEED=abc": {"abc\n", ""},
	} {
		cmd := exec.Command("/bin/sh", "-c", a.hashSeedCommands(d)+"printenv PYTHONHASHSEED")
		cmd.Dir = a.Dir.Meta()
		cmd.Env = []string{variable}

		seen, err := cmd.Output()
		if got := [2]string{string(seen), a.hashSeed()}; err != nil || got != want {
			t.Errorf("%s: the code and the record have %q (%v), want %q", variable, got, err, want)
		}
	}
}
