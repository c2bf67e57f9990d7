package job

import (
	"os"
	"path/filepath"
	"testing"

	"consort/agent/batch"
)

func TestWatcherIsRepaired(t *testing.T) {
	dir := filepath.Join(t.TempDir(), watcherFolder)
	program := filepath.Join(dir, batch.WatcherFile)
	var c watcherCopy

	for name, damage := range map[string]func() error{
		"purged":         func() error { return os.RemoveAll(dir) },
		"cut off":        func() error { return os.Truncate(program, 100) },
		"not executable": func() error { return os.Chmod(program, 0o600) },
	} {
		for _, step := range []func() error{func() error { return c.renew(dir) }, damage, func() error { return c.renew(dir) }} {
			if err := step(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		info, err := os.Stat(program)
		if err != nil || info.Mode()&0o100 == 0 || !isOwnProgram(dir, program) {
			t.Errorf("%s: got %v and %v, want an executable copy of this program", name, info, err)
		}
	}
}
