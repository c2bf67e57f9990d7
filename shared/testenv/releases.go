package testenv

import (
	"crypto/sha256"
	"fmt"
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

// CurrentRelease returns the last commit in scripts/releases. It is the floor: only its programs work with those of today.
func CurrentRelease(t testing.TB) Release {
	t.Helper()
	all := Releases(t)
	return all[len(all)-1]
}

// Version returns the version that the programs of the release report.
func (r Release) Version() string { return r.Commit[:min(8, len(r.Commit))] }

// Programs builds the release from the repository's history, with the Makefile that it had.
func (r Release) Programs(t testing.TB) Programs {
	t.Helper()
	return r.build(t, "release-"+r.Commit)
}

// PatchedAgent builds the release's agent with failpoints. The patch is a file that adds further ones.
func (r Release) PatchedAgent(t testing.TB, patch string) string {
	t.Helper()
	text, err := os.ReadFile(patch)
	if err != nil {
		t.Fatal(err)
	}
	return r.build(t, fmt.Sprintf("release-%s-patch-%.8x", r.Commit, sha256.Sum256(text)), patch).Agent
}

func (r Release) build(t testing.TB, name string, args ...string) Programs {
	t.Helper()
	Need(t, "git", "make", "tar")
	if exec.Command("git", "-C", RepositoryPath("."), "cat-file", "-e", r.Commit+"^{commit}").Run() != nil {
		Skip(t, "needs commit "+r.Version()+" in the repository's history: run git fetch --unshallow")
	}

	return buildOnce(t, name, func(dir string) error {
		cmd := exec.Command(RepositoryPath("scripts/build-release"), r.Commit, dir)
		cmd.Args = append(cmd.Args, args...)
		return run(cmd)
	})
}
