package lists

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/packages"
	"consort/shared/testenv"
)

type files = map[string]string

func newProject(t *testing.T, content files) *Project {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p := &Project{Dir: dir, Searched: []string{"."}, Platform: packages.X86, Notef: t.Logf}
	for name, text := range content {
		if err := os.MkdirAll(filepath.Dir(p.local(name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p.local(name), []byte(strings.ReplaceAll(text, "HERE", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

// describe returns all that a source asks for, or its error.
func describe(t *testing.T, p *Project, source Source) string {
	list, err := p.Read(t.Context(), source)
	if err == nil {
		err = p.AddPython(source, list)
	}
	if err != nil {
		return err.Error()
	}

	words := slices.Clone(list.Channels)
	for _, r := range slices.Concat(list.Conda, list.Pip) {
		if r.IsEditable {
			words = append(words, "-e")
		}
		words = append(words, strings.TrimSuffix(r.Source+r.Text+"~"+r.Preferred, "~"))
	}
	if list.Variables != nil {
		words = append(words, fmt.Sprint(list.Variables))
	}
	for _, unmet := range list.Unmet {
		words = append(words, "unmet:"+unmet.Name)
	}
	return strings.TrimSpace(strings.Join(append(words, list.Python), " "))
}

const paper = "[project]\nname = 'paper'\nversion = '1'\nrequires-python = '>= 3.9'\n"

func TestWhatAProjectAsksFor(t *testing.T) {
	const listed = paper + "dependencies = ['a']\n"
	const groups = listed + "optional-dependencies.x = ['b']\n[dependency-groups]\ndev = [{include-group = 'G'}]\ng = ['c']"
	for _, c := range []struct {
		files
		line, want string
	}{
		{files{pyprojectFile: "\ufeff" + strings.ReplaceAll(listed, "\n", "\r\n")}, "", "a >=3.9"},
		{files{pyprojectFile: listed + "[build-system]\nrequires = []"}, "", "a -e . >=3.9"},
		{files{pyprojectFile: listed + "[build-system]\nrequires = []\n[tool.uv]\npackage = false"}, "", "a >=3.9"},
		{files{pyprojectFile: paper + "dynamic = ['dependencies']"}, "", "-e . >=3.9"},
		{files{pyprojectFile: groups}, "", "a c >=3.9"},
		{files{pyprojectFile: groups}, "uv run --extra x --no-dev -p 3.11 a.py", "a b 3.11"},
		{files{pyprojectFile: groups}, "uv run --group=y a.py", `the project has no dependency group "y"`},
		{files{pyprojectFile: listed, versionFile: "# for numba\r\ncpython-3.12.1-macos-aarch64-none\r\n"}, "", "a 3.12.1"},
		{files{pylockFile: "lock-version = '1.0'\nrequires-python = '>= 3.9'\npackages = [{ name = 'a', version = '2' }, " +
			"{ name = 'b', directory = { path = 'lib', editable = true } }]"}, "", "a==2 -e lib >=3.9"},
		{files{pipFile: "a", versionFile: "pypy3.10"}, "", "a unmet:"},
		{files{pipFile: "a", versionFile: "miniconda3-4.7.12"}, "", "a"},
		{files{"env.yml": "dependencies: [python=3.10]", versionFile: "3.12"}, "", "python=3.10"},
		{files{"environment.yml": "dependencies: [python=3.10]\nvariables: {B: r}", pipFile: "a"}, "", "a map[B:r] 3.10"},
	} {
		p := newProject(t, c.files)
		p.Launcher, _ = ParseLauncher(strings.Fields(c.line))
		if got := describe(t, p, p.Search()[0]); got != c.want {
			t.Errorf("%q %s gives %q, want %q", c.files, c.line, got, c.want)
		}
	}
}

func TestRequiresPythonHoldsForOtherLists(t *testing.T) {
	p := newProject(t, files{
		pyprojectFile: paper, pipFile: "a", "binder/environment.yml": "dependencies: [python=3.8]",
		"a.py": "# /// script\n# dependencies = ['a']\n# ///\n",
	})
	for file, want := range map[string]string{pipFile: ">=3.9", "binder/environment.yml": ">=3.9", "a.py": ""} {
		list, err := p.Read(t.Context(), Plain(file))
		if err != nil {
			t.Fatal(err)
		}
		if err := p.AddPython(Plain(file), list); err != nil || list.AllowedPython != want {
			t.Errorf("%s allows the Python %q (%v), want %q", file, list.AllowedPython, err, want)
		}
	}
}

func TestCondaEnvironmentOfAMac(t *testing.T) {
	const site = "e/lib/python3.12/site-packages/"
	content := files{
		site + "numpy-2.dist-info/METADATA":        "Name: numpy\nVersion: 2\n",
		site + "six-1.dist-info/METADATA":          "Metadata-Version: 2.1\nName: six\nVersion: 1\n",
		site + "paper-1.dist-info/METADATA":        "Name: paper\nVersion: 1\n",
		site + "paper-1.dist-info/direct_url.json": `{"url": "file://HERE", "dir_info": {"editable": true}}`,
		site + "lib-1.dist-info/METADATA":          "Name: lib\nVersion: 1\n",
		site + "lib-1.dist-info/direct_url.json":   `{"url": "https://example.org/lib", "vcs_info": {"vcs": "git", "commit_id": "ab"}}`,
	}
	for _, name := range []string{"libcxx", "numpy", "six"} {
		content["e/conda-meta/"+name+".json"] = fmt.Sprintf(`{"name": "%s", "version": "2", "build": "h_0", "subdir": "osx-arm64",
			"url": "https://example.org/lab/osx-arm64/a.conda", "files": ["site-packages/%[1]s-2.dist-info/METADATA"]}`, name)
	}
	p := newProject(t, content)
	t.Setenv("VIRTUAL_ENV", "")
	t.Setenv("CONDA_PREFIX", p.local("e"))

	const want = "https://example.org/lab numpy~2 -e . git+https://example.org/lib@ab six==1"
	if got := describe(t, p, Current); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func shell(t *testing.T, p *Project, lines string, args ...string) string {
	t.Helper()
	cmd := exec.Command("bash", append([]string{"-ec", lines, "bash"}, args...)...)
	cmd.Dir = p.Dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", lines, err, out)
	}
	return string(out)
}

func TestPixiProject(t *testing.T) {
	testenv.NeedChannel(t)
	t.Setenv("PATH", testenv.NeedProjectTools(t)+":"+os.Getenv("PATH"))
	t.Setenv("PIXI_CACHE_DIR", t.TempDir())
	p := newProject(t, files{"sub/a.txt": "", "a.sh": "", pixiFile: `
[workspace]
channels = ["file://` + testenv.Channels + `/conda-forge"]
platforms = ["linux-64"]
conda-pypi-map = {}
[dependencies]
jq = "*"
[activation]
scripts = ["a.sh"]
env = { DATA = "$PIXI_PROJECT_ROOT/data", OTHER = "$HOME" }
[tasks]
first = { cmd = "ls", cwd = "sub" }
second = { cmd = "echo $BAND", env = { BAND = "r" }, depends-on = ["first"] }
`})
	shell(t, p, "pixi lock; rm -rf .pixi")
	before := shell(t, p, "find .")

	source := p.Search()[0]
	if got := describe(t, p, source); !strings.Contains(got, " oniguruma=") || !strings.HasSuffix(got, "map[DATA:./data] unmet:a.sh unmet:OTHER") {
		t.Errorf("got %q, want the locked dependency of jq, DATA, and what a job would lack", got)
	}

	start, err := p.startTask(t.Context(), pixiFile, "second")
	if err != nil {
		t.Fatal(err)
	}
	if got := shell(t, p, `"$@" more`, start...); got != "a.txt\nr more\n" {
		t.Errorf("the task prints %q, want a.txt and then: r more", got)
	}
	if after := shell(t, p, "find ."); after != before {
		t.Errorf("the project has the files\n%s\nwant\n%s", after, before)
	}
}
