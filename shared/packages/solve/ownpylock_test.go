package solve

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
	"consort/shared/testenv"
)

// exportedStep is step for a list that "consort run" exports.
func (a *author) exportedStep(dir string, project wanted.UVProject, lines []string) *Project {
	p := a.step(dir, project.Lock)
	entries, _ := json.Marshal(lines)
	text := fmt.Appendf(nil, "dependencies: [pip: %s]", entries)
	p.Lists = map[string][]byte{project.Lock: wanted.Export(wanted.Origin{UV: &project}, text)}
	return p
}

// releaseMonorepo returns the URL of an archive whose package "inner" is in a subdirectory.
func (a *author) releaseMonorepo() string {
	a.pack(a.served+"/simple/mono.tar.gz", map[string]string{
		"mono/setup.py": setup("outer", "1", ""), "mono/python/setup.py": setup("inner", "2", ""),
	})
	return os.Getenv("PIP_INDEX_URL") + "/mono.tar.gz"
}

func testPylock(a *author) {
	a.releaseWheel("six", "1", "")
	a.releaseWheel("lint", "1", "")
	a.releaseWheel("docs", "1", "")
	mono := a.releaseMonorepo()
	a.write(a.dir+"/in.txt", "six\nlint\ndocs\ninner @ "+mono+"#subdirectory=python")
	a.run(a.dir, testenv.NeedProjectTools(a.T)+"/uv", "pip", "compile", "in.txt", "-o", "pylock.toml",
		"--index-url", os.Getenv("PIP_INDEX_URL"), "--find-links", testenv.Channels+"/wheels", "--no-python-downloads")
	a.releaseWheel("six", "2", "")
	written, _ := os.ReadFile(a.dir + "/pylock.toml")

	step := func(changes ...string) *Project {
		a.write(a.dir+"/pylock.toml", strings.NewReplacer(changes...).Replace(string(written)))
		lines, _, err := PylockEntries(a.dir + "/pylock.toml")
		if err != nil {
			a.Fatal(err)
		}
		return a.exportedStep("sub", wanted.UVProject{File: "../pylock.toml", Lock: "../pylock.toml", IsPylock: true}, lines)
	}
	a.wantLocked(step(), "docs==1 inner==2 lint==1 six==1", "")
	a.wantLocked(step("created-by", "default-groups = ['dev']\ncreated-by",
		`name = "lint"`, `name = "lint"`+"\nmarker = \"'dev' in dependency_groups\"",
		`name = "docs"`, `name = "docs"`+"\nmarker = \"'docs' in extras\""), "inner==2 lint==1 six==1", "")
	a.refusesStep(step("created-by", "environments = [\"sys_platform == 'darwin'\"]\ncreated-by"), "lock the project for Linux")

	a.write(a.dir+"/inner.txt", "inner @ "+mono+"#subdirectory=python")
	a.wantLocked(a.step(".", "inner.txt"), "inner==2", "")
}

func testBuildSettings(a *author) {
	a.releaseWheel("undeclared", "1", "")
	a.releaseWheel("undeclared", "2", "")
	a.releaseSource("grid", "1", extension)
	a.releaseWheel("both", "1", "")
	a.releaseSource("both", "1", "description='home' + '-built'")
	a.releaseSource("pure", "1", "")
	const project = `project = { name = "p", version = "1", requires-python = ">=3.9", dependencies = ["grid", "both", "pure"] }
[tool.uv]
no-binary-package = ["both"]
extra-build-variables = { grid = { NGRID = "512" }, pure = { WORD = "home" } }
extra-build-dependencies = { grid = ["undeclared"] }
build-constraint-dependencies = ["undeclared<2"]
`
	a.write(a.dir+"/lib/pyproject.toml", project)
	a.Setenv("UV_DEFAULT_INDEX", os.Getenv("PIP_INDEX_URL"))
	a.run(a.dir+"/lib", testenv.NeedProjectTools(a.T)+"/uv", "lock", "--no-python-downloads")
	step := func() *Project {
		return a.exportedStep(".", wanted.UVProject{File: "lib/pyproject.toml", Lock: "lib/uv.lock"}, []string{"both==1", "grid==1"})
	}

	p := step()
	lock, _ := a.lockStep(p)
	all := p.Bundle.Definition.Lock.All()
	for what, isIt := range map[string]func(packages.Package) bool{
		"NGRID for grid": func(pkg packages.Package) bool { return pkg.Name == "grid" && pkg.Variables == "NGRID=512" },
		"WORD for pure":  func(pkg packages.Package) bool { return pkg.Name == "pure" && pkg.Variables == "WORD=home" },
		"undeclared 1":   func(pkg packages.Package) bool { return pkg.For == "grid" && pkg.Name+pkg.Version == "undeclared1" },
		"both from its source": func(pkg packages.Package) bool {
			wheel, _ := os.ReadFile(p.Path(pkg))
			return pkg.Name == "both" && strings.Contains(string(wheel), "home-built")
		},
	} {
		if !slices.ContainsFunc(all, isIt) {
			a.Errorf("want %s in:\n%s", what, lock)
		}
	}
	if got := p.Bundle.Definition.Level(); got != 13 {
		a.Errorf("the definition has the level %d, want 13", got)
	}

	a.write(a.dir+"/lib/pyproject.toml", project+"config-settings-package.grid.mode = 'fast'")
	a.refusesStep(step(), "cannot obey uv's setting config-settings-package")
}
