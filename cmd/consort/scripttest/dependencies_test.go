package scripttest

import (
	"os"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// firstBlock returns the first code block of a language in the page about dependencies.
func firstBlock(t *testing.T, language string) string {
	page, err := os.ReadFile(testenv.RepositoryPath("docs/users/dependencies.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, isFound := strings.Cut(string(page), "```"+language+"\n")
	if !isFound {
		t.Fatalf("want a block of %s in the page", language)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// TestDependenciesOfProject states the same packages in several ways, so that the site installs them once.
func TestDependenciesOfProject(t *testing.T) {
	testenv.Soak(t)
	uv := testenv.NeedProjectTools(t) + "/uv -q --offline "
	wheels := " --no-index --find-links " + testenv.Channels + "/wheels"
	u := atDev(t, testenv.NeedChannel(t)...)
	const table = "band      nm\n------  ----\ng        477\nr        623\n"
	u.ok("cat >bands.py <<'END'\n"+firstBlock(t, "python")+"END\nconsort run bands.py", table, "Dependencies: bands.py.")

	u.ok(`sed -i '/^#/d' bands.py; cd ..; git init -q; echo corner >requirements-docs.txt
		printf '[project]\nname = "paper"\nversion = "1"\ndependencies = ["tabulate"]\n' >pyproject.toml
		` + uv + "lock" + wheels)
	files := u.ok("ls -A ..; cat ../uv.lock")
	u.ok("consort run uv run bands.py", table, "Dependencies: ../uv.lock", "Not used: ../requirements-docs.txt")
	u.ok(`printf 'title: Bands\nauthors: [{family-names: Rubin, given-names: Vera}]' >../CITATION.cff
		echo 'open("out.txt", "w").write("no imports")' >plain.py; git add ../pyproject.toml; consort run -q uv run plain.py
		consort prov cite out.txt; consort prov cite out.txt --bibtex; rm ../CITATION.cff`,
		"the script plain.py, using Python 3.", " and tabulate 0.", "!imported packages", "{Rubin, Vera}", "from ../CITATION.cff")
	u.ok("cd ..; consort run --dry-run work/bands.py", "Dependencies: uv.lock", "!Choosing")
	if u.ok("ls -A ..; cat ../uv.lock") != files {
		t.Error("want the project unchanged")
	}

	u.ok(`mkdir -p ~/old/scripts; cd ~/old; git init -q; touch mine.py scripts/a.py
		echo 'import setuptools; setuptools.setup(name="mine", py_modules=["mine"], install_requires=["tabulate"])' >setup.py
		cd scripts; consort run --dry-run a.py; ls ..`, "Dependencies: ../setup.py", "!egg-info")

	u.want(125, "consort run --packages current bands.py", "no environment is active")
	u.ok(uv+`venv --python "$(ls ~/.local/state/consort/dev/agent/packages/*/*/env/bin/python | head -n 1)" ~/venv; . ~/venv/bin/activate
		`+uv+"pip install tabulate"+wheels+`
		consort run --packages current bands.py`, table, "the active environment")
}

func TestStatedPython(t *testing.T) {
	testenv.Soak(t)
	uv := testenv.NeedProjectTools(t) + "/uv -q --offline "
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(`echo 'import sys; print("Python %d.%d." % sys.version_info[:2])' >w.py; echo tabulate >requirements.txt
		micromamba create -qy --no-pyc -p ~/env python=3.13; ln -s ~/env/bin/python ~/python
		printf '[project]\nname = "paper"\nversion = "1"\nrequires-python = "<3.13"\ndependencies = []\n' >pyproject.toml`)
	u.ok("consort run w.py", "Python 3.12.", "Dependencies: requirements.txt")
	u.want(125, "sed -i 's/<3.13/>=3.99/' pyproject.toml; consort run w.py", "requires-python is >=3.99")

	u.ok("rm requirements.txt; sed -i s/3.99/3.12/ pyproject.toml; echo 3.12 >.python-version; " + uv + "lock --python ~/python")
	u.ok("consort run w.py", "Python 3.12.", "Dependencies: uv.lock")
	u.ok("rm uv.lock pyproject.toml; consort run w.py", "Python 3.12.", "Dependencies: .python-version.")
}

func TestLoginInList(t *testing.T) {
	u := atDev(t)
	u.ok(`git init -q ..; echo 'url="http://u:hush@example.org/"' | tee ../uv.lock >../pyproject.toml
		echo '-i http://u:${TOKEN}@example.org/?token=${TOKEN}' >../requirements.txt; git add ../uv.lock ../*.toml ../*.txt`)
	const run = "consort -q run --packages none sh -c 'echo 1 >out'"
	u.want(125, run, "../pyproject.toml has a password in a URL", "!hush")
	u.ok(`echo 'url="http://example.org/?token=k3y4k3y4k3y4"' | tee ../uv.lock >../pyproject.toml; `+run,
		"key in a URL: ../pyproject.toml, ../uv.lock.")
	u.ok(export+"out --with ../uv.lock --allow-secrets", "uv.lock: a URL with a password or key")
}

func TestListThatCannotBeInstalled(t *testing.T) {
	u := atDev(t)
	u.ok(`git init -q ..; echo 'dependencies = [' >../pyproject.toml; git add ..; echo 'print(6 * 7)' >ok.py`)
	u.want(125, "consort run -q ok.py", "../pyproject.toml:", "--packages none", "!42\n")
	u.ok("consort run -q --packages none ok.py", "42\n")
}

func TestCrateHasStubOfProject(t *testing.T) {
	testenv.Soak(t)
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(`git init -q; echo 'x = 1' >mylib.py; echo 'import mylib; open("out.txt", "w").write(str(mylib.x))' >fit.py
		printf '[project]\nname = "mylib"\nversion = "1"\n[build-system]\nrequires = ["flit-core"]\nbuild-backend = "flit_core.buildapi"\n' >pyproject.toml
		sed -i '2a description = "A library"' pyproject.toml; git add .; consort run fit.py`)
	u.ok("consort crate out.txt --to ~/s.crate.zip", "!cannot run as it is", "!--with mylib")
	u.ok("cd ~; rm -r $XDG_CACHE_HOME/consort/packages; consort reproduce --yes --site local s.crate.zip", "out.txt is the same")

	u.ok(`echo Private. | tee README.md >LICENSE; sed -i '2a readme = "README.md"' pyproject.toml; consort run fit.py`)
	u.ok("consort crate out.txt --replace --to ~/s.crate.zip", "!--with mylib")
	u.ok(`cd ~; python3 -m zipfile -e s.crate.zip opened; find opened -name '*.whl' -exec grep -c Private {} + || true`, "0")

	u.ok(`mkdir -p data/share; echo targets >data/share/t.csv; printf '[tool.flit.external-data]\ndirectory = "data"\n' >>pyproject.toml
		consort run fit.py`)
	u.ok("consort crate out.txt --replace --to ~/s.crate.zip", "add --with mylib-1-")
}

func TestWheelLacksIgnoredFiles(t *testing.T) {
	testenv.Slow(t)
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(`git init -q; mkdir lib; echo 'x = 1' >lib/__init__.py; echo 'PASSWORD = "hush"' >lib/local_settings.py
		echo local_settings.py >.gitignore; echo . >requirements.txt
		echo 'import setuptools; setuptools.setup(name="lib", version="1", packages=["lib"])' >setup.py
		echo 'import importlib.metadata as m; print(*m.files("lib"))' >show.py`)
	u.want(125, "consort run -q show.py", "--with-ignored local_settings.py")
	u.ok("consort run -q --without-ignored local_settings.py show.py 2>/dev/null", "lib/__init__.py", "!local_settings")
	u.ok("! grep -rl 'PASSWORD = \"hush' $XDG_CACHE_HOME/consort/packages")
	u.ok("consort run -q --with lib/local_settings.py show.py", "lib/local_settings.py")
}

func TestPackageInIgnoredDirectory(t *testing.T) {
	testenv.Slow(t)
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(`git init -q; mkdir -p vendor/ext/ext; echo 'x = 1' >vendor/ext/ext/__init__.py
		echo 'PASSWORD = "hush"' >vendor/ext/ext/local_settings.py
		printf 'local_settings.py\nvendor/\n' >.gitignore; echo ./vendor/ext >requirements.txt
		echo 'import setuptools; setuptools.setup(name="ext", version="1", packages=["ext"])' >vendor/ext/setup.py
		echo 'import importlib.metadata as m; print(*m.files("ext"))' >show.py`)
	u.want(125, "consort run --without-ignored vendor show.py", "git ignores them: vendor/ext/ext/local_settings.py\n")
	u.ok("consort run --without local_settings.py show.py", "ext/__init__.py", "!ext/local_settings", "!matches no file")
	u.ok("! grep -rl 'PASSWORD = \"hush' $XDG_CACHE_HOME/consort/packages")
	u.ok("consort run -q --with vendor/ext/ext/local_settings.py show.py", "ext/local_settings.py")
}
