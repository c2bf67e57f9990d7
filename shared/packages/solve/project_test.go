package solve

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"consort/shared/packages"
	"consort/shared/testenv"
)

// The parts share one cache, because installing the tools takes most of the time.
func TestProjects(t *testing.T) {
	testenv.Slow(t)
	cache := t.TempDir()
	testenv.Need(t, "git")
	for _, part := range []struct {
		name string
		test func(*author)
	}{
		{"versions", testVersions},
		{"steps", testSteps},
		{"editable", testEditable},
		{"code", testWheelsLeaveCondaAlone},
		{"archives", testArchives},
		{"copy", testBuildsInCopy},
		{"withheld", testWheelLacksWithheldFiles},
		{"settings", testChangesBesidesList},
		{"uv", testFilesOfUV},
		{"lists", testListsAsTheyAre},
		{"pylock", testPylock},
		{"builds", testBuildSettings},
	} {
		t.Run(part.name, func(t *testing.T) {
			testenv.SoakExcept(t, part.name, "steps", "code", "uv", "copy", "pylock")
			a := newAuthor(t)
			a.cache = cache
			part.test(a)
		})
	}
}

func (a *author) run(dir string, command ...string) string {
	a.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		a.Fatalf("%v: %v: %s", command, err, out)
	}
	return string(out)
}

func (a *author) commit(dir string) {
	a.run(dir, "sh", "-c", "git init -q && git add . && git -c user.name=A -c user.email=a@example.org commit -qm edit")
}

func setup(name, version, more string) string {
	return fmt.Sprintf("from setuptools import *\nsetup(name=%q, version=%q, %s)\n", name, version, more)
}

const extension = "ext_modules=[Extension('fast', ['fast.c'])]"

func (a *author) releaseSource(name, version, more string) {
	top := name + "-" + version
	a.pack(a.served+"/simple/"+name+"/"+top+".tar.gz", map[string]string{
		top + "/setup.py": setup(name, version, more), top + "/fast.c": "",
		top + "/PKG-INFO": "Metadata-Version: 2.2\nName: " + name + "\nVersion: " + version + "\n",
	})
}

func (a *author) releaseFor312(name, version string) {
	a.releaseWheel(name, version, "")
	file := name + "-" + version
	a.run(a.served+"/simple/"+name, "mv", file+"-py3-none-any.whl", file+"-cp312-cp312-manylinux2014_x86_64.whl")
}

// versions lists the Python, and the packages that are not from conda-forge.
func versions(p *Project) string {
	e := p.Bundle.Definition.Lock.For(packages.X86)
	text := fmt.Sprintf("3.%d", pythonOf(e).minor)
	for _, pkg := range e.ByName() {
		if pkg.Channel != "conda-forge" && !pkg.IsForBuild() {
			text += " " + pkg.Name + "==" + pkg.Version
		}
	}
	return text
}

func testVersions(a *author) {
	a.releaseFor312("arr", "1")
	a.releaseSource("arr", "1", extension)
	a.releaseFor312("closed", "1")
	a.releaseWheel("sky", "1", "Requires-Dist: arr\n")
	a.releaseWheel("drift", "0.9", "")
	a.releaseSource("drift", "2", "")
	a.releaseWheel("late", "1", "")
	a.releaseSource("late", "2", extension)
	a.releaseWheel("setuptools", "30", "")
	a.releaseWheel("aged", "1", "")
	a.releaseWheel("aged", "2", "Requires-Dist: setuptools<31\n")
	a.release("base", "2")
	a.release("plot", "1", "base")
	for _, version := range []string{"1", "3"} {
		a.releaseWheel("py-base", version, "")
	}
	a.write(a.dir+"/lib/setup.py", setup("lib", "7", ""))
	a.commit(a.dir + "/lib")
	own := distribution{"own", "1", "Requires-Dist: lib @ git+file://localhost" + a.dir + "/lib\n"}
	if _, err := own.writeWheel(a.dir); err != nil {
		a.Fatal(err)
	}

	for i, c := range []struct {
		list, python, want, note string
		isAsUV                   bool
	}{
		{list: "pip: [arr==1, drift<3]", want: "3.12 arr==1 drift==2", isAsUV: true},
		{list: "pip: [sky, aged]", want: "3.12 aged==2 arr==1 setuptools==30 sky==1", isAsUV: true},
		{list: "pip: [closed, setuptools==30]", python: "~=3.10", want: "3.12 closed==1 setuptools==30"},
		{list: "pip: [drift, --prefer-binary]", python: "3.12", want: "3.12 drift==0.9"},
		{list: "plot, pip: [py-base, late]", want: "3.13 base==2 late==2 plot==1", note: "so the site builds it"},
		{list: "plot=1, pip: [py-base==1]", want: "3.13 base==1 plot==1"},
		{list: "pip: [own-1-py3-none-any.whl]", want: "3.13 lib==7 own==1"},
	} {
		file := fmt.Sprint(i, ".yml") // an edit of one file would keep its versions
		a.write(a.dir+"/"+file, "dependencies: ["+c.list+"]")
		p := a.step(".", file)
		p.Python = c.python
		_, notes := a.lockStep(p)
		if got := versions(p); got != c.want || !strings.Contains(notes, c.note) {
			a.Errorf("%s locks %s, want %s and %q in:\n%s", c.list, got, c.want, c.note, notes)
		}
		if strings.Contains(c.list, "arr==1") && strings.Contains(notes, "arr-1.tar.gz") {
			a.Errorf("want that the source archive of a pinned package stays untouched:\n%s", notes)
		}
		for _, pkg := range p.Bundle.Definition.Lock.All() {
			if pkg.IsBuiltFromPyPI() {
				a.Errorf("%s counts as public, want that no wheel from another index than PyPI does", pkg.File)
			}
		}
		if c.isAsUV {
			a.compareWithUV(p)
		}
	}

	absent := a.step(".", "0.yml")
	absent.Python = "3.12.999"
	a.refusesStep(absent, "asks for Python 3.12.999")
	a.write(a.dir+"/mac.yml", "dependencies: [plot=1=mac_0]")
	a.refusesStep(a.step(".", "mac.yml"), "mac.yml:1: plot would have the build 0, not mac_0")
}

func (a *author) compareWithUV(p *Project) {
	a.Helper()
	list := ""
	for _, r := range p.list.Pip {
		list += r.Text + "\n"
	}
	a.write(a.dir+"/uv.txt", list)
	if err := p.openTools(a.Context(), python{minor: p.tools.minor}); err != nil {
		a.Fatal(err)
	}
	out, err := p.uv(a.Context(), nil, "pip", "compile", "uv.txt", "--no-header", "--no-annotate")
	if got := strings.Fields(versions(p))[1:]; err != nil || !slices.Equal(got, strings.Fields(string(out))) {
		a.Errorf("the lock has %s, want the choice of uv: %s (%v)", got, out, err)
	}
}

func testSteps(a *author) {
	a.releaseWheel("walk", "1", "")
	a.write(a.dir+"/r.txt", "walk")
	steps := []*Project{a.step(".", "r.txt"), a.step("a", "../r.txt"), a.step("b/c", "../../r.txt")}
	var written atomic.Int32
	var all sync.WaitGroup
	for _, p := range steps {
		p.Note = func(text string) {
			if strings.HasPrefix(text, "Locked") {
				written.Add(1)
			}
		}
		all.Go(func() {
			if err := p.LockInCache(a.Context(), nil); err != nil {
				a.Error(err)
			}
		})
	}
	all.Wait()
	if written.Load() != 1 {
		a.Fatalf("parallel steps have written %d locks, want one", written.Load())
	}

	a.releaseWheel("walk", "2", "")
	a.releaseWheel("kernel", "1", "Requires-Dist: walk\n")
	a.releaseWheel("kernel", "2", "Requires-Dist: walk>=2\n")
	for _, c := range [][2]string{{"kernel", "3.13 kernel==1 walk==1"}, {"", "3.13 walk==1"}} {
		p := a.step(".", "r.txt")
		p.Extra = strings.Fields(c[0])
		a.lockStep(p)
		if versions(p) != c[1] {
			a.Errorf("with the extra %q, the lock has %s, want %s", c[0], versions(p), c[1])
		}
	}

	if err := a.step("a", "../r.txt").LockInCache(a.Context(), new(Update)); err != nil {
		a.Fatal(err)
	}
	p := a.step(".", "r.txt")
	a.lockStep(p)
	if versions(p) != "3.13 walk==2" {
		a.Errorf("after another step's update, the lock has %s, want walk 2", versions(p))
	}
}

var editableProject = map[string]string{
	"r.txt":      "-e .\n-e ./h\n-e ./f\n-e ./r",
	".gitignore": "_version.py",
	"needs.txt":  "",
	"pyproject.toml": `build-system = { requires = ["setuptools", "setuptools-scm"], build-backend = "setuptools.build_meta" }
project = { name = "mine", dynamic = ["version", "dependencies"], scripts = { show = "mine:show" } }
tool.setuptools.dynamic.dependencies.file = "needs.txt"
tool.setuptools_scm.version_file = "src/mine/_version.py"`,
	"src/mine/__init__.py": "",
	"h/pyproject.toml": `build-system = { requires = ["hatchling"], build-backend = "hatchling.build" }
project = { name = "flat", version = "2" }`,
	"h/flat/__init__.py": "",
	"h/a/__init__.py":    "",
	"f/pyproject.toml": `build-system = { requires = ["flit_core"], build-backend = "flit_core.buildapi" }
project = { name = "single", version = "3", description = "" }`,
	"f/single.py":       "",
	"r/setup.py":        setup("renamed", "4", "packages=['renamed'], package_dir={'renamed': 'lib'}"),
	"r/lib/__init__.py": "N = 1",
}

const editedModule = `import flat, single, renamed, importlib.metadata, os
from ._version import version
def show():
    print(version, importlib.metadata.version("mine"), *(os.path.relpath(m.__file__) for m in (flat, single, renamed)))
`

func testEditable(a *author) {
	for name, text := range editableProject {
		a.write(a.dir+"/"+name, text)
	}
	a.commit(a.dir)
	a.run(a.dir, "git", "tag", "v1.5")
	first := a.step("scripts", "../r.txt")
	before, _ := a.lockStep(first)
	if left := a.run(a.dir, "git", "status", "--short"); left != "" || bytes.Contains(before, []byte(a.dir)) {
		a.Errorf("want no new files in the project, and no path in the lock:\n%s%s", left, before)
	}

	a.write(a.dir+"/src/mine/__init__.py", editedModule)
	a.commit(a.dir)
	p := a.step("scripts", "../r.txt")
	if after, notes := a.lockStep(p); !bytes.Equal(after, before) || notes != "" {
		a.Errorf("after an edit, want the same lock and no build:\n%s", notes)
	}
	if want := []string{"../src", "../h", "../f", "../r"}; !slices.Equal(p.ImportPaths, want) {
		a.Errorf("the import paths are %q, want %q", p.ImportPaths, want)
	}
	const want = "1.5 1.5 h/flat/__init__.py f/single.py r/lib/__init__.py\n"
	if got := a.asJob(first, "show"); got != want {
		a.Errorf("the job prints %q, want %q", got, want)
	}

	a.releaseWheel("more", "1", "")
	a.write(a.dir+"/needs.txt", "more")
	p = a.step(".", "r.txt")
	if _, notes := a.lockStep(p); !strings.Contains(versions(p), "more==1") || strings.Count(notes, "Building") != 1 {
		a.Errorf("want the new dependency after one build: %s\n%s", versions(p), notes)
	}

	a.write(a.dir+"/plain.txt", "./r")
	a.lockStep(a.step(".", "plain.txt"))
	if left := a.run(a.dir, "ls", "r"); left != "lib\nsetup.py\n" {
		a.Errorf("want no new files after an ordinary build:\n%s", left)
	}
}

// asJob installs the wheels with pip, as a site does, and runs one of their programs in a copy of the tracked files.
func (a *author) asJob(p *Project, program string) string {
	job := a.TempDir()
	a.run(job, "git", "clone", "-q", a.dir, ".")
	a.run(job, p.tools.python, "-m", "venv", "--without-pip", "--system-site-packages", "env")
	install := []string{"env/bin/python", "-m", "pip", "install", "--no-index", "--no-deps"}
	for _, pkg := range p.Bundle.Definition.Lock.All() {
		if pkg.Kind == packages.Wheel {
			a.run(job, "cp", p.Path(pkg), pkg.File)
			install = append(install, pkg.File)
		}
	}
	a.run(job, install...)

	var paths []string
	for _, dir := range p.ImportPaths {
		paths = append(paths, filepath.Join(job, relative(a.dir, p.Dir), dir))
	}
	return a.run(job, "env", "PYTHONPATH="+strings.Join(paths, string(os.PathListSeparator)), "env/bin/"+program)
}
