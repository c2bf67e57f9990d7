package solve

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"consort/shared/packages"
	"consort/shared/testenv"
)

// fileOf returns the locked file of a package. Those that Consort packs are not compressed.
func (a *author) fileOf(p *Project, name string) string {
	all := p.Bundle.Definition.Lock.All()
	data, _ := os.ReadFile(p.Path(all[slices.IndexFunc(all, func(pkg packages.Package) bool { return pkg.Name == name })]))
	return string(data)
}

func withholding(ending string) func(context.Context, string) (func(string) bool, error) {
	return func(context.Context, string) (func(string) bool, error) {
		return func(file string) bool { return strings.HasSuffix(file, ending) }, nil
	}
}

func testBuildsInCopy(a *author) {
	address := os.Getenv("PIP_INDEX_URL") + "/far/far-1-py3-none-any.whl"
	a.releaseWheel("far", "1", "")
	for name, text := range map[string]string{
		"r.txt": "./halo\n-e ./pure", "pure/setup.py": setup("pure", "1", "install_requires=['far @ "+address+"']"),
		"halo/setup.py": setup("halo", "1", extension+", packages=['pkg']"), "halo/fast.c": "", "halo/pkg/__init__.py": "",
		"halo/halo-1/chain.dat": "precious", "halo/pkg/local.py": "private", "shared/k.h": "linked header",
	} {
		a.write(a.dir+"/"+name, text)
	}
	a.run(a.dir, "ln", "-s", "../shared/k.h", "halo/k.h")
	before := a.run(a.dir, "find", ".")

	p := a.step(".", "r.txt")
	p.WithheldFrom = withholding("local.py")
	a.wantLocked(p, "far==1 halo==1 pure==1", "without the variables of your shell")
	if after := a.run(a.dir, "find", "."); after != before {
		a.Errorf("the project has\n%swant\n%s", after, before)
	}
	for text, want := range map[string]bool{"precious": false, "private": false, "linked header": true} {
		if got := strings.Contains(a.fileOf(p, "halo"), text); got != want {
			a.Errorf("the archive has %q: %t, want %t", text, got, want)
		}
	}
	if strings.Contains(a.fileOf(p, "pure"), "secret") {
		a.Error("want no password in the stub")
	}

	a.write(a.dir+"/whole.txt", "./pure")
	p = a.step(".", "whole.txt")
	a.wantLocked(p, "far==1 pure==1", "")
	if strings.Contains(a.fileOf(p, "pure"), "secret") {
		a.Error("want no password in the whole wheel")
	}

	a.write(a.dir+"/pure/out.txt", "a result")
	a.lockStep(a.step(".", "whole.txt"))
	if _, notes := a.lockStep(a.step(".", "whole.txt")); notes != "" {
		a.Errorf("want no second build for the same files:\n%s", notes)
	}
}

// testWheelLacksWithheldFiles begins with a wheel that has them, as a lock in the cache can.
func testWheelLacksWithheldFiles(a *author) {
	for name, text := range map[string]string{
		"r.txt": "./lib", "lib/pkg/__init__.py": "public", "lib/pkg/local.py": "own password",
		"lib/setup.py":       setup("lib", "1", "packages=['pkg', 'linked', 'far'], package_dir={'far': '../far'}"),
		"linked/__init__.py": "behind a link", "linked/local.py": "linked password",
		"far/__init__.py": "of a neighbour", "far/local.py": "far password",
	} {
		a.write(a.dir+"/"+name, text)
	}
	a.run(a.dir, "ln", "-s", "../linked", "lib/linked")
	p := a.step(".", "r.txt")
	a.wantLocked(p, "lib==1", "")
	if n := strings.Count(a.fileOf(p, "lib"), "password"); n != 3 {
		a.Fatalf("the whole wheel has %d passwords, want 3", n)
	}

	p = a.step(".", "r.txt")
	p.Root, p.WithheldFrom = a.dir, withholding("local.py")
	a.wantLocked(p, "lib==1", "")
	for text, want := range map[string]bool{"password": false, "public": true, "behind a link": true, "of a neighbour": true} {
		if got := strings.Contains(a.fileOf(p, "lib"), text); got != want {
			a.Errorf("the wheel has %q: %t, want %t", text, got, want)
		}
	}
}

func testChangesBesidesList(a *author) {
	a.releaseWheel("lim", "1", "")
	a.releaseWheel("lim", "2", "")
	index := os.Getenv("PIP_INDEX_URL")
	a.write(a.dir+"/url.txt", "lim @ "+index+"/lim/lim-${VER}-py3-none-any.whl")
	a.write(a.dir+"/remote.txt", "lim\n-c "+strings.TrimSuffix(index, "simple")+"c.txt")
	a.write(a.dir+"/links.txt", "-f wheels\nown")
	for _, version := range []string{"1", "2"} {
		a.Setenv("VER", version)
		a.wantLocked(a.step(".", "url.txt"), "lim=="+version, "")
		a.write(a.served+"/c.txt", "lim=="+version)
		a.wantLocked(a.step(".", "remote.txt"), "lim=="+version, "")

		a.write(a.dir+"/wheels/README", "")
		file, _ := distribution{"own", "1", "Summary: " + version + "\n"}.writeWheel(a.dir + "/wheels")
		sum, _, _ := hashFile(file)
		if lock, _ := a.lockStep(a.step(".", "links.txt")); !bytes.Contains(lock, []byte(sum)) {
			a.Errorf("want build %s of the wheel in the lock", version)
		}
	}

	a.write(a.dir+"/s/s.py", "# /// script\n# dependencies = ['lim']\n# ///\n")
	a.write(a.dir+"/s/pyproject.toml", "[project]\nname='a'\nversion='1'\n[tool.uv]\nconstraint-dependencies=['lim<2']\n")
	a.wantLocked(a.step("s", "s.py"), "lim==2", "")

	a.write(a.dir+"/r.txt", "lim>=1")
	a.write(a.dir+"/outer.txt", "-c inner.txt")
	a.Setenv("PIP_CONSTRAINT", a.dir+"/outer.txt")
	for _, version := range []string{"1", "2"} {
		a.write(a.dir+"/inner.txt", "lim=="+version)
		a.wantLocked(a.step(".", "r.txt"), "lim=="+version, "")
	}
	a.Setenv("PIP_CONSTRAINT", "")
	a.wantLocked(a.step(".", "r.txt"), "lim==2", "")
	a.write(a.dir+"/other/r.txt", "lim>=1") // the same list, whose lock must not decide for other settings
	a.write(a.dir+"/other/uv.toml", `resolution = "lowest-direct"`)
	a.wantLocked(a.step("other", "r.txt"), "lim==1", "")
	a.Setenv("UV_RESOLUTION", "lowest")
	a.wantLocked(a.step(".", "r.txt"), "lim==1", "")
}

func TestOtherBuildIsNoticed(t *testing.T) {
	a := &author{T: t, dir: t.TempDir()}
	const record = "six-1.dist-info/RECORD"
	files := map[string][]byte{"six.py": []byte("public"), record: nil}
	a.write(a.dir+"/six.whl", packWheel(files).String())
	files, _ = readWheel(a.dir + "/six.whl")
	for text, want := range map[string]bool{string(files[record]): false, "six.py,sha256=other,4\n": true} {
		a.write(a.dir+"/lib/python3.13/site-packages/"+record, text)
		if got := differsFromInstalled(a.dir+"/six.whl", a.dir); got != want {
			t.Errorf("with the record %q, the builds differ: %t, want %t", text, got, want)
		}
	}
}

func TestCondaChannelWithLogin(t *testing.T) {
	a := newAuthor(t)
	a.run(a.served, "ln", "-s", "lab", "simple-lab")
	t.Setenv("CONDA_CHANNELS", "conda-forge")
	a.write(a.dir+"/e.yml", "channels: ['"+os.Getenv("PIP_INDEX_URL")+"-lab']\ndependencies: [base]")
	if lock, _ := a.lockStep(a.step(".", "e.yml")); !bytes.Contains(lock, []byte("base-1")) || bytes.Contains(lock, []byte("secret")) {
		t.Errorf("want base and no password in:\n%s", lock)
	}
}

func TestCopyIsEditedOnlyIfOriginalIs(t *testing.T) {
	testenv.Need(t, "git")
	a := &author{T: t, dir: t.TempDir()}
	for _, name := range []string{"lib/a.py", "lib/private.py", "notes/index.md"} {
		a.write(a.dir+"/"+name, "1")
	}
	a.commit(a.dir)
	p := &Project{Dir: a.dir}
	for _, want := range []string{"", " M lib/a.py\n"} {
		work := workCopy{root: t.TempDir(), isLeftOut: func(file string) bool { return strings.HasSuffix(file, "private.py") }}
		work.maxCopied = copiedForArchive
		if err := p.copyFolders(t.Context(), work, p.realPath("lib")); err != nil {
			t.Fatal(err)
		}
		if got := a.run(below(work.root, p.realPath("lib")), "git", "status", "--porcelain", "-uno"); got != want {
			t.Errorf("git reports %q for the copy, want %q", got, want)
		}
		a.write(a.dir+"/lib/a.py", "22")
	}
}
