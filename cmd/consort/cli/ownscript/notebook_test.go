package ownscript

import (
	"testing"

	"consort/shared/filelist"
)

// The runner is part of a script's digest, by which --reuse and --key find the jobs of released clients.
func TestReleasedRunnerIsUnchanged(t *testing.T) {
	const want = "7b47f10ca1d0a89b0d97cc1bf5528bfb9d01e8ace89383c232987a825be0b86a"
	if got := filelist.Hash([]byte(releasedRunner())); got != want {
		t.Errorf("without the blocks for sys.exit, the runner has the SHA-256 %s, want %s", got, want)
	}
}
