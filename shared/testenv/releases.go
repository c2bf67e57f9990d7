package testenv

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Release is a released commit. Its programs have the first eight digits as their version.
type Release struct{ Commit string }

// Releases returns the commits in scripts/releases, the oldest first.
func Releases(t testing.TB) []Release {
	t.Helper()
	text, err := os.ReadFile(RepositoryPath("scripts/releases"))
	if err != nil {
		t.Fatal(err)
	}
	var all []Release
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if commit := strings.TrimSpace(line); commit != "" {
			all = append(all, Release{commit})
		}
	}
	if len(all) == 0 {
		t.Fatal("scripts/releases names no commit")
	}
	return all
}

// Version returns the version that the programs of the release report.
func (r Release) Version() string { return r.Commit[:min(8, len(r.Commit))] }

// Programs builds the release from the repository's history, with the Makefile that it had.
func (r Release) Programs(t testing.TB) Programs {
	t.Helper()
	Need(t, "git", "make", "tar")
	if exec.Command("git", "-C", RepositoryPath("."), "cat-file", "-e", r.Commit+"^{commit}").Run() != nil {
		Skip(t, "needs commit "+r.Version()+" in the repository's history: run git fetch --unshallow")
	}

	return buildOnce(t, "release-"+r.Commit, func(dir string) error {
		return run(exec.Command(RepositoryPath("scripts/build-release"), r.Commit, dir))
	})
}
