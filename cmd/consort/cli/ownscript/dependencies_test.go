package ownscript

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/userapi"
)

// listTexts has the usual content of a list by its ending.
var listTexts = map[string]string{
	".txt": "emcee\n", ".in": "emcee\n", ".yml": "dependencies: [emcee]\n", ".yaml": "dependencies: [emcee]\n",
	".toml": "[project]\nname = 'paper'\ndependencies = ['emcee']\n",
}

// readWithLists reads a command in the directory "scripts" of a repository. Each file is PATH or PATH=TEXT.
func readWithLists(t *testing.T, c Command, files ...string) (*Script, *strings.Builder) {
	t.Helper()
	folder := fstest.MapFS{"paper/.git/HEAD": {}, "paper/scripts/a.py": {}, "requirements.txt": {Data: []byte("outside\n")}}
	for _, file := range files {
		name, text, hasText := strings.Cut(file, "=")
		if !hasText {
			text = listTexts[project.Ending(name)]
		}
		folder["paper/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	top := t.TempDir()
	if err := os.CopyFS(top, folder); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONSORT_MICROMAMBA_MIRROR", "file:///nowhere")
	for _, name := range []string{"PATH", "MAMBA_EXE", "PIXI_EXE", "VIRTUAL_ENV", "CONDA_PREFIX", "XDG_CACHE_HOME"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", t.TempDir())

	notes := new(strings.Builder)
	c.Reporter = news.New(func(line string) { fmt.Fprintln(notes, line) })
	c.IsDryRun = true
	c.IsConfirmed = true // git is not in PATH
	c.Dir = filepath.Join(top, "paper", "scripts")
	c.Key = "ed25519:" + strings.Repeat("A", 43)
	if c.Account == nil {
		c.Account = new(Account)
	}
	if c.Words == nil {
		c.Words = []string{"a.py"}
	}
	s, err := Read(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return s, notes
}

func TestWhichListIsChosen(t *testing.T) {
	for _, c := range []struct{ line, files, want string }{
		{"a.py", "README", ""},
		{"a.py", "requirements.txt|pyproject.toml", "../requirements.txt"},
		{"a.py", "requirements.txt|scripts/pyproject.toml", "pyproject.toml"},
		{"a.py", "requirements.txt=# none|pyproject.toml|uv.lock", "../uv.lock"},
		{"a.py", "requirements.txt|pyproject.toml|uv.lock|pylock.toml", "../uv.lock"},
		{"a.py", "scripts/requirements.txt|scripts/pixi.toml|scripts/pixi.lock", "pixi.lock"},
		{"a.py", "requirements.txt|pyproject.toml=project.name='new'|uv.lock", "../requirements.txt"},
		{"a.py", "scripts/requirements.txt|pyproject.toml|uv.lock", "requirements.txt"},
		{"a.py", "scripts/requirements.txt|scripts/pylock.toml", "pylock.toml"},
		{"a.py", "pyproject.toml=project.name='new'|uv.lock|.python-version=3.15", "../uv.lock"},
		{"a.py", "pyproject.toml=project={name='new', requires-python='>=3.15'}", "../pyproject.toml"},
		{"a.py", "scripts/pyproject.toml=project={name='new', requires-python='>=3.15'}|requirements.txt", "../requirements.txt"},
		{"a.py", "pyproject.toml=project.name='new'", ""},
		{"a.py", ".python-version=3.15", "../.python-version"},
		{"a.py", ".python-version=system", ""},
		{"uv run a.py", ".python-version=3.15", "../.python-version"},
		{"make", "pyproject.toml=project.name='new'|uv.lock|.python-version=3.15", ""},
		{"a.py", "pylock.toml", "../pylock.toml"},
		{"a.py", "pylock.toml|pyproject.toml", "../pylock.toml"},
		{"a.py", "pylock.toml|environment.yml", "../environment.yml"},
		{"a.py", "pylock.toml|requirements.txt|environment.yml=dependencies: [python]", "../pylock.toml"},
		{"a.py", "pyproject.toml=[tool.ruff]", ""},
		{"a.py", "pyproject.toml=[tool.ruff]|setup.py=import setuptools; install_requires", "../setup.py"},
		{"a.py", "setup.py=import setuptools|binder/environment.yml", "../binder/environment.yml"},
		{"a.py", "pyproject.toml=[tool.pixi.workspace]|pixi.lock|uv.lock", "../pixi.lock"},
		{"a.py", "pyproject.toml=[tool.poetry.dependencies]\nemcee='^3'", "../pyproject.toml"},
		{"a.py", "pyproject.toml=[tool.uv.workspace]\nmembers=['*']|uv.lock|scripts/pyproject.toml", "../uv.lock"},
		{"a.py", "env.yml=band: r|requirements.in", "../requirements.in"},
		{"a.py", "envs/fit.yaml|envs/docs.yaml", "../envs/fit.yaml"},
		{"a.py", "envs/fit.yaml|envs/plot.yaml", ""},
		{"a.py", "requirements-dev.txt", ""},
		{"a.py", "requirements-dev.txt|requirements_paper.txt", "../requirements_paper.txt"},
		{"a.py", "environment-osx.yml|environment-linux.yml", "../environment-linux.yml"},
		{"a.py", "lens_env.yaml", "../lens_env.yaml"},
		{"a.py", "scripts/environment.yml|scripts/requirements.txt", "environment.yml"},
		{"a.py", "scripts/environment.yml=dependencies: [python, pip]|scripts/requirements.txt", "requirements.txt"},
		{"x/y/b.py", "scripts/x/y/b.py|scripts/x/conda.yml|requirements.txt", "x/conda.yml"},
		{"x/b.py", "scripts/x/b.py|scripts/x/pyproject.toml|scripts/requirements.txt", "requirements.txt"},
		{"uv run a.py", "scripts/requirements.txt|pyproject.toml|uv.lock", "../uv.lock"},
		{"uv run a.py", "scripts/a.py=# /// script\n# ///|pyproject.toml", "a.py"},
		{"pixi run a.py", "environment.yml|pixi.toml", "../pixi.toml"},
	} {
		s, _ := readWithLists(t, Command{Words: strings.Fields(c.line)}, strings.Split(c.files, "|")...)
		if got := s.dependencies.chosen.File; got != c.want {
			t.Errorf("%s with %q uses %q, want %q", c.line, c.files, got, c.want)
		}
	}
}

func definitionOf(t *testing.T, s *Script) *definition.Bundle {
	t.Helper()
	project, err := s.Project(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return project.Bundle
}

func TestCommandWithoutList(t *testing.T) {
	ownSite := &Account{Sites: []userapi.Site{{Name: "tycho.ada"}}}
	for _, c := range []struct {
		Command
		file, want string
	}{
		{Command{}, "README", "add --packages current"},
		{Command{}, "Pipfile", "Not used: ../Pipfile"},
		{Command{Words: []string{"uv", "run", "--isolated", "a.py"}}, "README", "needs uv to be installed at the site"},
		{Command{Software: []string{"casa"}}, "pyproject.toml", "Not used: ../pyproject.toml"},
		{Command{Words: []string{"make"}, Account: ownSite}, "pyproject.toml", "No dependency list was chosen"},
	} {
		s, notes := readWithLists(t, c.Command, c.file)
		got := definitionOf(t, s)
		if !strings.Contains(notes.String(), c.want) {
			t.Errorf("with %s, want %q in:\n%s", c.file, c.want, notes)
		}

		c.Packages = NoPackages
		s, _ = readWithLists(t, c.Command, c.file)
		if got.Digest != definitionOf(t, s).Digest {
			t.Errorf("with %s, want the definition of --packages none", c.file)
		}
	}
}

func TestFoundListFails(t *testing.T) {
	for files, want := range map[string]string{
		"requirements.txt":          "Install micromamba by hand",
		"pixi.toml":                 "install pixi",
		"pyproject.toml=\n[project": "pyproject.toml:2",
		"requirements.txt|pylock.toml=lock-version='2.0'":   "reads only version 1",
		"requirements.txt|.python-version=3.13t":            `asks for "3.13t"`,
		"requirements.txt=a @ file:///a.zip#subdirectory=b": "#subdirectory is not supported",
	} {
		s, _ := readWithLists(t, Command{}, strings.Split(files, "|")...)
		_, err := s.Project(t.Context(), nil)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "--packages none") {
			t.Errorf("%s gives %q, want %q and --packages none", files, text, want)
		}
	}
}

func TestSweepKeepsListThatHasLost(t *testing.T) {
	for stored, files := range map[string]string{
		"../requirements.txt": "requirements.txt|pyproject.toml|uv.lock",
		"../pyproject.toml":   "pyproject.toml|uv.lock",
		"../environment.yml":  "environment.yml|scripts/pylock.toml",
	} {
		s, notes := readWithLists(t, Command{}, strings.Split(files, "|")...)
		s.Earlier = &definition.Bundle{Definition: &definition.Definition{Packages: &packages.Table{From: stored}}}
		s.Earlier.Definition.Run.Command = []definition.Element{{List: []string{"python3"}}}
		if kept, _ := s.earlierPlan(); kept.File != stored || kept.isLiteral || !strings.Contains(notes.String(), "--again") {
			t.Errorf("with %s, got the plan %+v and %q, want %s and a note", files, kept, notes, stored)
		}
	}
}

func TestNamedListFails(t *testing.T) {
	for file, want := range map[string]string{
		"pyproject.toml": "micromamba", "pyproject.toml=[tool.ruff]": "only tool settings", "pixi.toml": "install pixi",
		"poetry.lock": "not supported", "a.txt=": "dependency list is empty", "a.txt=-r b.txt": "b.txt does not exist",
	} {
		name, _, _ := strings.Cut(file, "=")
		s, _ := readWithLists(t, Command{Packages: "../" + name}, file)
		_, err := s.Project(t.Context(), nil)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, definition.MainFile) {
			t.Errorf("%s gives %q, want %q and no word of the definition", file, text, want)
		}
	}
}

func TestSweepKeepsItsDependencies(t *testing.T) {
	for _, file := range []string{"README", "pyproject.toml", ".python-version=3.15"} {
		words := []string{"uv", "run", "a.py"}
		old, _ := readWithLists(t, Command{Words: words, Packages: NoPackages}, file)
		s, notes := readWithLists(t, Command{Words: words}, file)
		s.Earlier = definitionOf(t, old)
		if definitionOf(t, s).Digest != s.Earlier.Digest || strings.Contains(notes.String(), "micromamba") {
			t.Errorf("with %s, want the stored definition and no attempt to solve:\n%s", file, notes)
		}
	}
}

func TestImageIsNoFileOfTheFolder(t *testing.T) {
	image := "scripts/x.sif=" + strings.Repeat(" ", 32) + "SIF_MAGIC\x0001\x0002"
	s, _ := readWithLists(t, Command{Image: "x.sif"}, image, "scripts/requirements.txt")
	locked := definitionOf(t, s).Definition.Lock.All()
	if len(locked) != 1 || locked[0].File != "x.sif" || s.files.Has("x.sif") {
		t.Errorf("want x.sif only in the lock, which has %v; the folder has:\n%s", locked, s.Folder.Text())
	}
}

func TestListsAreNotDelivered(t *testing.T) {
	s, _ := readWithLists(t, Command{Packages: NoPackages}, "scripts/x/y/b.py", "requirements.txt=-r more/a.txt\n-e lib",
		"more/a.txt=-c absent.txt", "pyproject.toml=project.name='p'\ntool.setuptools.dynamic.dependencies.file=['needs.txt']")
	for p, want := range map[string]bool{
		"../more/a.txt": true, "../more/absent.txt": true, "../needs.txt": true, "../lib/setup.cfg": true, "../uv.lock": true,
		"envs/new.yaml": true, "../requirements/a.txt": true, "x/Pixi.toml": true, "../binder/environment.yml": true,
		"../more/b.txt": false, "fit.yml": false, "out/environment.yml": true,
	} {
		if _, why := s.Origin.Target(s.Origin.Here, s.Origin.Stored(p)); (why == receive.WhyCode) != want {
			t.Errorf("%s is withheld because %q, want it to count as code: %t", p, why, want)
		}
	}
}

func TestMessagesAboutLists(t *testing.T) {
	s, notes := readWithLists(t, Command{}, "requirements.txt=-e .", "pyproject.toml")
	s.dependencies.used = s.dependencies.chosen
	list, err := s.readList(t.Context(), s.dependencies.used)
	if err != nil {
		t.Fatal(err)
	}
	s.reportLists(list)
	s.AdviseOnList(true)
	if got := notes.String(); !strings.Contains(got, "as a conda package") || strings.Contains(got, "missing package") {
		t.Errorf("got %q, want the advice to take a missing program from conda", got)
	}
	s.AdviseOnList(false)
	if strings.Contains(notes.String(), "Not used") || !strings.Contains(notes.String(), "--packages none") {
		t.Errorf("got %q, want no unused list, and --packages none", notes)
	}
}

func TestUnusedSetupIsNoNews(t *testing.T) {
	s, notes := readWithLists(t, Command{}, "requirements.txt=numpy", "setup.py=import setuptools")
	s.dependencies.used = s.dependencies.chosen
	list, err := s.readList(t.Context(), s.dependencies.used)
	if err != nil {
		t.Fatal(err)
	}
	s.reportLists(list)
	if got := notes.String(); !strings.Contains(got, "Dependencies: ../requirements.txt") || strings.Contains(got, "Not used") {
		t.Errorf("got %q, want requirements.txt as the list, and no unused file", got)
	}
}

func TestHeaderLeavesNoListUnused(t *testing.T) {
	s, notes := readWithLists(t, Command{}, "environment.yml", "scripts/a.py=# /// script\n# dependencies = [\"numpy\"]\n# ///\n")
	s.dependencies.used = s.dependencies.chosen
	list, err := s.readList(t.Context(), s.dependencies.used)
	if err != nil {
		t.Fatal(err)
	}
	s.Reporter.IsDryRun = false
	s.reportLists(list)
	if got := notes.String(); !strings.Contains(got, "Dependencies: a.py") || strings.Contains(got, "Not used") {
		t.Errorf("got %q, want the header as the list, and no unused file", got)
	}
}
