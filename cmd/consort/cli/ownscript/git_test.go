package ownscript

import (
	"strings"
	"testing"
)

func TestPointersOfGitLFS(t *testing.T) {
	const files = `printf 'version https://git-lfs.github.com/spec/v1\noid sha256:%064d\nsize 2880\n' 7 >image.fits
		(cat image.fits; echo is one) >notes.txt`
	p := newProject(t, "git init -q ..; cd ..; "+files)
	if _, err := p.read(Command{}); err == nil || !strings.Contains(err.Error(), "pointers: ../image.fits. ") {
		t.Errorf("got the error %v, want one that names only ../image.fits", err)
	}
	p.mustRead(Command{Without: []string{"image.fits"}})
}

func TestRepositoryOfAnotherAccount(t *testing.T) {
	p := newProject(t, "git init -q")
	p.mustRead(Command{}).gitState(t.Context(), nil)
	if strings.Contains(p.notes, "commit") {
		t.Errorf("a repository without commits: got the notes %q, want none about git", p.notes)
	}

	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	if _, err := p.read(Command{IsConfirmed: true}); err == nil || !strings.Contains(err.Error(), "safe.directory") {
		t.Errorf("got the error %v, want git's advice", err)
	}
	p.mustRead(Command{OnlyNamed: true}).gitState(t.Context(), nil)
	if !strings.Contains(p.notes, "safe.directory") {
		t.Errorf("got the notes %q, want git's advice", p.notes)
	}
}
