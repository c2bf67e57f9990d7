package testenv

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

// NeedRebound returns the conda environment of the recipe for checkpoints, which ".ci/install soak" creates.
func NeedRebound(t testing.TB) string {
	t.Helper()
	prefix := cmp.Or(os.Getenv("CONSORT_REBOUND_PREFIX"), filepath.Join(os.Getenv("HOME"), ".cache/consort/rebound"))
	Need(t, filepath.Join(prefix, "bin/python"))
	return prefix
}
