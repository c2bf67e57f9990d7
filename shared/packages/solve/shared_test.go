package solve

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/packages"
)

// step returns the project of a script that runs in a folder below a.dir.
func (a *author) step(dir, from string) *Project {
	a.Helper()
	b, err := definition.FromFiles(map[string][]byte{definition.FolderFile: nil, definition.MainFile: []byte(`format = 2
name = "a"
version = "1"
title = "A"
files = ["` + definition.FolderFile + `"]
script.key = "ed25519:` + strings.Repeat("A", 43) + `"
run.command = ["true"]
output = [{ name = "out", main = true, file = "out" }]
packages = { platforms = ["linux-64"], from = "` + from + `" }`)})
	if err != nil {
		a.Fatal(err)
	}
	dir = filepath.Join(a.dir, dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		a.Fatal(err)
	}
	return &Project{
		Dir: dir, Root: a.dir, Bundle: b, Cache: a.cache,
		Note:       func(text string) { a.Log(text) },
		IsEditable: func(string) bool { return true },
	}
}

// lockStep returns the lock file and the notes.
func (a *author) lockStep(p *Project) (lock []byte, notes string) {
	a.Helper()
	p.Note = func(text string) { notes += text + "\n" }
	if err := p.LockInCache(a.Context(), nil); err != nil {
		a.Fatalf("%s%v", notes, err)
	}
	return p.Bundle.File(packages.LockFile).Data, notes
}

// releasedLock stores a lock as commit 822ee551 did.
func (a *author) releasedLock(p *Project, version string) []byte {
	list, _ := p.readList()
	lock := packages.Lock{Table: p.Bundle.Definition.Packages.Fingerprint(), From: list.From}
	sum := strings.Repeat(version, 64)
	lock.Environments = []packages.Environment{{Platform: packages.X86, Glibc: "2.28", Packages: []packages.Package{
		{Kind: packages.Installer, Name: installer, File: "m.conda", Size: 1, SHA256: strings.Repeat("0", 64)},
		{Kind: packages.Conda, Name: "python", Version: "3.13." + version, File: "p.conda", Size: 1, SHA256: sum},
	}}}
	key := packages.Fingerprint(append([]string{lock.Table, lock.From}, list.Options...))
	a.write(a.cache+"/locks/"+key+".lock", string(lock.Text()))
	return lock.Text()
}

func TestStoredLocksStay(t *testing.T) {
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")
	t.Setenv(mirrorVariable, "file:///nowhere")
	a := &author{T: t, dir: t.TempDir(), cache: t.TempDir()}
	a.write(a.dir+"/env/r.txt", "-f wheels\nemcee")
	top := a.releasedLock(a.step(".", "env/r.txt"), "1")
	other := a.releasedLock(a.step("a/b", "../../env/r.txt"), "2")
	want := func(what string, p *Project, lock []byte, note string) {
		t.Helper()
		if got, notes := a.lockStep(p); !bytes.Contains(got, lock) || !strings.Contains(notes, note) {
			t.Errorf("%s has %s%s, want %s%s", what, got, notes, lock, note)
		}
	}

	want("a new step", a.step("scripts", "../env/r.txt"), []byte("3.13.1"), "")
	first := a.step(".", "env/r.txt")
	want("the first step", first, top, "")
	want("a step with its own lock", a.step("a/b", "../../env/r.txt"), other, "--update-packages")

	stated := a.step(".", "env/r.txt")
	stated.Python = "3.12"
	if err := stated.LockInCache(t.Context(), nil); !errors.Is(err, ErrNoMicromamba) {
		t.Errorf("a project that states another Python gives %v, want that it needs the solver", err)
	}

	forged := a.step(".", "env/r.txt")
	lock, _ := packages.ParseLock(other)
	if err := errors.Join(forged.LockInCache(t.Context(), nil), forged.useLock(lock)); err != nil {
		t.Fatal(err)
	}
	sweep := a.step(".", "env/r.txt")
	sweep.Earlier = forged.Bundle
	want("a sweep whose lock the server has replaced", sweep, top, "")

	shared := first.pathWithUV(first.sharedPath())
	a.write(shared, string(other))
	a.write(first.releasedPaths()[0]+supersededMark, "")
	want("a step after an update", a.step(".", "env/r.txt"), []byte("3.13.2"), "")
	sweep = a.step(".", "env/r.txt")
	sweep.Earlier = first.Bundle
	want("a released sweep after an update", sweep, top, "")

	a.cache = t.TempDir()
	sweep = a.step(".", "env/r.txt")
	sweep.Earlier = first.Bundle
	sweep.IsEarlierOwn = true
	sweep.Python = "3.12"
	want("a sweep without the cache", sweep, top, "does not use the project's Python 3.12")

	a.write(a.dir+"/env/r.txt", "corner")
	sweep = a.step(".", "env/r.txt")
	sweep.Earlier = first.Bundle
	sweep.IsEarlierOwn = true
	if err := sweep.LockInCache(t.Context(), nil); !errors.Is(err, ErrNoMicromamba) {
		t.Errorf("a sweep with another list gives %v, want that it needs the solver", err)
	}
}

func TestStatedPython(t *testing.T) {
	for stated, want := range map[string][]string{
		"": nil, "my-env": nil, "3.12": {"python=3.12"}, "==3.12.*": {"python=3.12"},
		"3.12.4": {"python=3.12.4"}, ">= 3.10, <3.13": {"python>=3.10,<3.13"},
	} {
		if got, err := pythonSpecs(stated); !slices.Equal(got, want) || (err != nil) != (stated == "my-env") {
			t.Errorf("%q gives %q (%v), want %q, and an error only for a name", stated, got, err, want)
		}
	}
	for stated, want := range map[string]bool{
		"": true, "3.12": true, "3.1": false, "3.12.5": false, "==3.12.*": true, ">=3.9, <3.13": true, "<3.12": false,
		">3.12": true, "<=3.12": false, "~=3.10": true, "~=3.10.1": false, "!=3.12.*": false, "!=3.12.1": true,
	} {
		if got := fitsPython("3.12.4", stated); got != want {
			t.Errorf("3.12.4 fits %q: %t, want %t", stated, got, want)
		}
	}
}

// A lock of the cache may have been made before Consort refused what it lacks.
func TestCachedLockMustFitProject(t *testing.T) {
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")
	t.Setenv(mirrorVariable, "file:///nowhere")
	const noSolver = "Install micromamba"
	for _, c := range []struct {
		list, want string
		change     func(*Project)
	}{
		{"python", noSolver, func(p *Project) { p.Python = "3.12" }},
		{"python", noSolver, func(p *Project) { p.CUDA = "12" }},
		{"python", noSolver, func(p *Project) { p.Allowed = "<3.13" }},
		{"python", "requires-python, <3.13", func(p *Project) { p.Python, p.Allowed = "3.13", "<3.13" }},
		{"python=3.13.1=h1_0", "would have the build", asItIs},
		{"libcxx=19=h1_0, python=3.13.0=h1_0", "python would be 3.13.1, not 3.13.0", asItIs},
	} {
		a := &author{T: t, dir: t.TempDir(), cache: t.TempDir()}
		a.write(a.dir+"/e.yml", "dependencies: ["+c.list+"]")
		p := a.step(".", "e.yml")
		c.change(p)
		p.list, _ = p.readList()
		a.write(p.sharedPath(), string(a.releasedLock(p, "1")))
		a.refusesStep(p, c.want)
	}
}

func (a *author) refusesStep(p *Project, want string) {
	a.Helper()
	if err := p.LockInCache(a.Context(), nil); err == nil || !strings.Contains(err.Error(), want) {
		a.Errorf("%s gives %v, want an error with %q", p.Bundle.Definition.Packages.From, err, want)
	}
}

func TestModulesOfSetupDescribePackage(t *testing.T) {
	a := &author{T: t, dir: t.TempDir()}
	a.write(a.dir+"/src/pk/__init__.py", "from .needs import *")
	a.write(a.dir+"/src/pk/needs.py", "")
	for code, want := range map[string]bool{
		"import os, pk": true, "from pk.needs import ALL": true, "exec(read('src', 'pk', 'needs.py'))": true, "import os": false,
	} {
		a.write(a.dir+"/setup.py", code)
		if _, got := description(a.dir)["src/pk/needs.py"]; got != want {
			t.Errorf("with %q, an edit of needs.py causes a build: %t, want %t", code, got, want)
		}
	}
}

func TestUnreachableServer(t *testing.T) {
	for _, text := range []string{
		"error: Failed to fetch\n  cause: error sending request for url (http://a.example/b/)\n  cause: tcp\n  cause: refused",
		"Download error (7) refused [https://a.example/t/token/repodata.json]\nRetrying in 2 seconds",
	} {
		err := shortenUnreachable(errors.New(text))
		if want := "at a.example cannot be reached (refused);"; !strings.Contains(err.Error(), want) || !isOfNetwork(err) {
			t.Errorf("got %q, want an error of the network with %q", err, want)
		}
	}
}
