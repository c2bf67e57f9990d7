package solve

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
	"consort/shared/testenv"
)

// wantLocked locks a step, and compares its packages and a part of its notes.
func (a *author) wantLocked(p *Project, want, note string) {
	a.Helper()
	lock, notes := a.lockStep(p)
	if _, got, _ := strings.Cut(versions(p), " "); got != want || !strings.Contains(notes, note) {
		a.Errorf("locked %q with the notes\n%swant %q and %q", got, notes, want, note)
	}
	if strings.Contains(notes+string(lock), "secret") {
		a.Errorf("want no password in:\n%s%s", notes, lock)
	}
}

// secondIndex publishes a wheel in an index of its own, and returns the URLs of both indexes without a login.
func (a *author) secondIndex(name, version string) (first, second string) {
	dir := a.served + "/simple-obs/" + name
	a.write(dir+"/README", "")
	if _, err := (distribution{name, version, "Summary: another file\n"}).writeWheel(dir); err != nil {
		a.Fatal(err)
	}
	first = withoutLogins(os.Getenv("PIP_INDEX_URL"))
	return first, first + "-obs"
}

func testFilesOfUV(a *author) {
	uv := testenv.NeedProjectTools(a.T) + "/uv"
	for _, name := range []string{"six", "mac", "new", "more"} {
		a.releaseWheel(name, "1", "")
	}
	a.secondIndex("six", "1")
	main, obs := a.secondIndex("obslib", "1")
	a.Setenv("PIP_INDEX_URL", main)
	a.Setenv("UV_NO_INDEX", "0")
	for _, name := range []string{"MAIN", "OUR_OBS"} {
		a.Setenv("UV_INDEX_"+name+"_USERNAME", "ada")
		a.Setenv("UV_INDEX_"+name+"_PASSWORD", "secret")
	}
	header := func(more string) string {
		return `# /// script
# requires-python = ">=3.9"
# dependencies = ["six", "obslib", "mac; sys_platform == 'darwin'", ` + more + `]
# [tool.uv]
# sources.obslib.index = "our-obs"
# index = [{ name = "our-obs", url = "` + obs + `", explicit = true }, { name = "main", url = "` + main + `", default = true }]
# ///
`
	}
	a.write(a.dir+"/fit.py", header(""))
	a.run(a.dir, uv, "lock", "--script", "fit.py")
	before, _ := os.ReadFile(a.dir + "/fit.py.lock")
	a.releaseWheel("six", "2", "")

	p := a.step("sub", "../fit.py")
	a.wantLocked(p, "obslib==1 six==1", "")
	sum, _, _ := hashFile(a.served + "/simple/six/six-1-py3-none-any.whl")
	locked := p.Bundle.Definition.Lock.All()
	i := slices.IndexFunc(locked, func(pkg packages.Package) bool { return pkg.SHA256 == sum })
	if i < 0 {
		a.Fatalf("want the six of the default index in %v", locked)
	}
	os.Remove(p.Path(locked[i]))
	p = a.step("sub", "../fit.py")
	a.lockStep(p)
	if err := p.Fetch(a.Context(), locked[i:i+1], nil); err != nil {
		a.Errorf("want the file again: %v", err)
	}

	a.write(a.dir+"/fit.py", header(`"new"`))
	a.wantLocked(a.step(".", "fit.py"), "new==1 obslib==1 six==1", "fit.py.lock is outdated")
	if after, _ := os.ReadFile(a.dir + "/fit.py.lock"); !bytes.Equal(after, before) {
		a.Errorf("want fit.py.lock unchanged, got\n%s", after)
	}

	a.write(a.dir+"/typo.py", header(`"absent"`))
	if err := a.step(".", "typo.py").LockInCache(a.Context(), nil); err == nil || !strings.Contains(err.Error(), "absent") {
		a.Errorf("got %v, want uv's error about the package absent", err)
	}

	a.Setenv("PIP_INDEX_URL", strings.Replace(main, "//", "//ada:secret@", 1))
	p = a.step(".", "fit.py")
	p.Extra = []string{"more", "six>1"}
	a.wantLocked(p, "more==1 new==1 obslib==1 six==2", "replaces the locked version 1")
}

func testListsAsTheyAre(a *author) {
	a.releaseWheel("six", "2", "")
	a.releaseSource("six", "2", "")
	a.write(a.dir+"/source.txt", "--no-binary six\nsix\n")
	a.wantLocked(a.step(".", "source.txt"), "six==2", "Building a wheel from six-2.tar.gz")

	wheelOfSix := func(list string) packages.Package {
		a.write(a.dir+"/source.txt", list)
		p := a.step(".", "source.txt")
		a.lockStep(p)
		all := p.Bundle.Definition.Lock.All()
		return all[slices.IndexFunc(all, func(pkg packages.Package) bool { return pkg.Name == "six" })]
	}
	original := wheelOfSix("--no-binary six\nsix\n")
	a.releaseSource("six", "2", "description='patched'")
	a.Setenv("UV_NO_CACHE", "1")
	if wheelOfSix("--no-binary six\nsix>1\n").SHA256 == original.SHA256 {
		a.Error("got the earlier wheel, want a new one from another archive with the same version")
	}
	a.Setenv("UV_NO_CACHE", "0")

	testSettingsOfUV(a)

	a.write(a.dir+"/sub/six.txt", "six\n")
	a.write(a.dir+"/windows.txt", `-r sub\six.txt`)
	a.wantLocked(a.step(".", "windows.txt"), "six==2", "")

	_, second := a.secondIndex("six", "1")
	a.write(a.dir+"/two.txt", "--extra-index-url "+strings.Replace(second, "//", "//ada:secret@", 1)+"\nsix\n")
	a.wantLocked(a.step(".", "two.txt"), "six==1", "UV_INDEX_STRATEGY")

	a.releaseWheel("oldfit", "1", "Requires-Dist: six<2\nRequires-Dist: driver; sys_platform == 'linux'\n")
	a.releaseWheel("driver", "1", "")
	for isComplete, want := range map[bool]string{true: "oldfit==1 six==2", false: "driver==1 oldfit==1 six==2"} {
		os.RemoveAll(a.cache + "/locks")
		p := a.step(".", "current")
		origin := wanted.Origin{IsInstalled: true, IsComplete: isComplete}
		p.Lists = map[string][]byte{"current": wanted.Export(origin, []byte("dependencies: [pip: [oldfit==1, six==2]]"))}
		a.wantLocked(p, want, "")
	}
}

// testSettingsOfUV changes only what is outside the list.
func testSettingsOfUV(a *author) {
	a.releaseWheel("limited", "1", "")
	a.releaseWheel("limited", "2", "")
	a.write(a.dir+"/limited/requirements.txt", "limited\n")
	a.wantLocked(a.step("limited", "requirements.txt"), "limited==2", "")

	a.write(a.dir+"/limited/pyproject.toml", "[project]\nname='a'\nversion='1'\n[tool.uv]\nconstraint-dependencies=['limited<2']\n")
	a.wantLocked(a.step("limited", "requirements.txt"), "limited==1", "")
	os.Remove(a.dir + "/limited/pyproject.toml")
	a.wantLocked(a.step("limited", "requirements.txt"), "limited==2", "")

	a.write(a.dir+"/limits.txt", "limited<2\n")
	a.Setenv("PIP_CONSTRAINT", a.dir+"/limits.txt")
	a.wantLocked(a.step("limited", "requirements.txt"), "limited==1", "")
	a.Setenv("PIP_CONSTRAINT", "")

	address := os.Getenv("PIP_INDEX_URL") + "/limited/limited-1-py3-none-any.whl"
	a.write(a.dir+"/packaged/setup.py", setup("packaged", "1", "install_requires=['limited @ "+address+"']"))
	a.write(a.dir+"/packaged.txt", "./packaged\nlimited @ "+address+"\n")
	a.wantLocked(a.step(".", "packaged.txt"), "limited==1 packaged==1", "")
}

// An archive with a URL of its own can be private, so a crate must not take its wheel for one from PyPI.
func TestOnlyListedArchivesAreOfIndex(t *testing.T) {
	const lock = `
		[[packages]]
		name = "listed"
		sdist.url = "https://example.org/listed-1.tar.gz"
		[[packages]]
		name = "named"
		archive.url = "https://example.org/named-1.tar.gz"`
	all, err := readPylock([]byte(lock), python{})
	if err != nil || !all[0].isOfIndex || all[1].isOfIndex {
		t.Errorf("got %+v, %v; want that only the first archive is of an index", all, err)
	}
}

func TestLockOfUVWinsOverCachedLock(t *testing.T) {
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")
	t.Setenv(mirrorVariable, "file:///nowhere")
	a := &author{T: t, dir: t.TempDir(), cache: t.TempDir()}
	a.write(a.dir+"/fit.py", "# /// script\n# dependencies = ['emcee']\n# ///\n")
	a.write(a.dir+"/fit.py.lock", "version = 1")
	p := a.step(".", "fit.py")
	earlier := a.releasedLock(p, "1")
	p.list, _ = p.readList()
	a.write(p.sharedPath(), string(earlier))

	a.refusesStep(p, "Install micromamba")

	sweep := a.step(".", "fit.py")
	lock, _ := packages.ParseLock(earlier)
	if err := p.useLock(lock); err != nil {
		t.Fatal(err)
	}
	sweep.Earlier = p.Bundle
	if got, _ := a.lockStep(sweep); !bytes.Equal(got, earlier) {
		t.Errorf("a stored sweep has %s, want its earlier lock", got)
	}
}

func readPylock(text []byte, target python) ([]choice, error) {
	entries, err := parsePylock(text)
	if err != nil {
		return nil, err
	}
	return new(Project).choicesIn(entries, target)
}
