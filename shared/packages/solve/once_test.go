package solve

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/packages"
	"consort/shared/testenv"
)

// countSolves returns a function that tells how often micromamba has solved or installed since its last call.
func (a *author) countSolves() func() int {
	program, _ := exec.LookPath(installer)
	dir := a.TempDir()
	a.write(dir+"/"+installer, "#!/bin/sh\necho \"$1\" >>"+dir+"/calls\nexec "+program+" \"$@\"\n")
	a.run(dir, "chmod", "+x", installer)
	a.Setenv("PATH", dir+":/usr/bin:/bin")
	return func() int {
		calls, _ := os.ReadFile(dir + "/calls")
		os.Remove(dir + "/calls")
		return strings.Count(string(calls), "create")
	}
}

// carryChannel replaces the carried solutions by those of the tests' channel.
func (a *author) carryChannel() {
	before := carriedSolutions
	a.Cleanup(func() { carriedSolutions = before })
	cache := a.TempDir()
	all := appendSolution(a.T, nil, cache, packages.X86, installerSpec, uvSpec, "pip", "python=3.13")
	all = appendSolution(a.T, all, cache, packages.X86, uvSpec)
	carriedSolutions = func() []carriedSolution { return all }
}

func TestWheelsNeedNoCondaSolver(t *testing.T) {
	a := newAuthor(t)
	withLab := os.Getenv("CONDA_CHANNELS")
	t.Setenv("CONDA_CHANNELS", "conda-forge")
	a.carryChannel()
	solves := a.countSolves()
	want := func(table string, update *Update, locked string, wantSolves bool) {
		t.Helper()
		a.want(table, update, locked)
		if got := solves(); (got > 0) != wantSolves {
			t.Errorf("%s has started micromamba %d times, want that it solves: %t", table, got, wantSolves)
		}
	}
	for _, name := range []string{"walk", "fit", "plot"} {
		a.releaseWheel(name, "1", "")
	}

	want("pip = ['walk']", nil, "walk1", false)
	want("pip = ['walk', 'fit']", nil, "fit1 walk1", false)
	if pythons, _ := filepath.Glob(a.cache + "/tools-*/bin/python"); pythons != nil {
		t.Errorf("got %v, want no Python for choosing wheels", pythons)
	}
	a.releaseWheel("packaging", "20", "")
	want("pip = ['walk', 'packaging==20']", nil, "packaging20 walk1", false)

	// uv's keyring is a Python program.
	index := os.Getenv("PIP_INDEX_URL")
	keyring := strings.Split(os.Getenv("PATH"), ":")[0] + "/keyring"
	a.write(keyring, "#!/usr/bin/python3\nprint('secret')\n")
	a.run(a.dir, "chmod", "+x", keyring)
	t.Setenv("PIP_INDEX_URL", strings.Replace(index, ":secret", "", 1))
	t.Setenv("UV_KEYRING_PROVIDER", "subprocess")
	want("pip = ['walk']", nil, "walk1", false)
	t.Setenv("PIP_INDEX_URL", index)

	want("pip = ['walk', 'fit']", new(Update), "fit1 walk1", true)

	// The user prefers another channel.
	t.Setenv("CONDA_CHANNELS", withLab)
	os.Remove(a.dir + "/" + packages.LockFile)
	want("pip = ['walk']", nil, "walk1", true)

	want("conda = ['python', 'base']", nil, "base1", true)
	want("conda = ['python', 'base']\npip = ['walk']", nil, "base1 walk1", false)
	want("conda = ['python', 'base']\npip = ['walk', 'fit']", nil, "base1 fit1 walk1", false)
	a.release("base", "2")
	want("conda = ['python', 'base>1']\npip = ['walk', 'fit']", nil, "base2 fit1 walk1", true)
	want("conda = ['python', 'base>1']\npip = ['plot']", nil, "base2 plot1", false)

	// Conda lacks the version of a wheel, and must not avoid the package instead.
	a.release("suite", "1")
	a.release("suite", "2", "base")
	a.releaseWheel("py-base", "3", "")
	os.Remove(a.dir + "/" + packages.LockFile)
	want("conda = ['suite']\npip = ['py-base==3']", nil, "base2 py-base3 suite2", true)

	// With the system's Python, which is older, uv would skip the newest version.
	a.releaseWheel("late", "1", "")
	a.pack(a.served+"/simple/late/late-2.tar.gz", map[string]string{"late-2/setup.py": setup("late", "2", "")})
	a.write(a.served+"/simple/late/index.html", `<a href="late-1-py3-none-any.whl">late-1-py3-none-any.whl</a>
		<a href="late-2.tar.gz" data-requires-python="&gt;=3.13">late-2.tar.gz</a>`)
	want("pip = ['late']", nil, "late2", true)
}

// The project states no requires-python, so uv locks it for the Python that it runs with.
func TestUVLocksForPythonOfJob(t *testing.T) {
	a := newAuthor(t)
	a.countSolves() // so that uv finds only the system's Python
	a.releaseWheel("walk", "1", "Requires-Dist: late\n")
	a.releaseWheel("late", "1", "")
	a.releaseWheel("late", "2", "Requires-Python: >=3.12\n")
	a.write(a.dir+"/uv.toml", "link-mode = 'copy'\nfork-strategy = 'fewest'")
	a.write(a.dir+"/fit.py", "# /// script\n# dependencies = ['walk']\n# ///\n")
	p := a.step(".", "fit.py")
	if a.lockStep(p); versions(p) != "3.13 late==2 walk==1" {
		t.Errorf("got %s, want the choice of uv with Python 3.13", versions(p))
	}
}

func TestBorrowedPythonIsOrdinaryAndBuildsNothing(t *testing.T) {
	testenv.Slow(t)
	uv := testenv.NeedProjectTools(t) + "/uv"
	a := &author{T: t, dir: t.TempDir()}
	t.Setenv("PATH", "/usr/bin:/bin")
	p := &Project{Dir: a.dir, Cache: t.TempDir()}
	p.tools = &tools{uv: uv, python: p.borrowPython(t.Context(), uv, python{minor: 13}), isBorrowed: true}

	a.write(a.dir+"/lib/pyproject.toml", "build-system = { requires = [], build-backend = 'own', backend-path = ['.'] }")
	a.write(a.dir+"/lib/own.py", "open('"+a.dir+"/built', 'w')")
	a.write(a.dir+"/list.txt", "./lib")
	_, err := p.uv(t.Context(), nil, "pip", "compile", "--offline", "--no-cache", "list.txt")
	if !errors.Is(err, errNeedsPython) || exists(a.dir+"/built") || p.tools.python == "" {
		t.Errorf("a build with %q gives %v, want errNeedsPython before its backend runs", p.tools.python, err)
	}

	for _, other := range []string{"sys.implementation.name = 'pypy'", "sys.abiflags = 't'"} {
		if _, err := p.run(t.Context(), nil, p.tools.python, "-I", "-c", "import sys; "+other+prepareBorrowed); err == nil {
			t.Errorf("a Python with %s is borrowed, want that it is refused", other)
		}
	}
}

func TestCarriedSolutions(t *testing.T) {
	for specs, want := range map[string]string{
		"python pip":                   "3.15 3.14 3.13 3.12 3.11 3.10",
		"python=3.12":                  "3.12",
		"python>=3.14":                 "3.15 3.14",
		"python>=3.7,<3.12.0a0 python": "3.11 3.10",
		"python=3.12.0":                "",
		"python==3.12":                 "",
		"python<=3.12":                 "",
		"python>=3.13.99":              "",
		"python>=3.13.0,<4,!=3.14.*":   "3.15 3.13",
		"python=3.13=*_cp313t":         "",
		"python numpy":                 "",
	} {
		for _, platform := range []string{packages.X86, packages.ARM} {
			var got []string
			for _, s := range carriedSolutions() {
				if s.Platform == platform && s.fits(strings.Fields(specs)) && includes(s.choices(), "uv") {
					got = append(got, pythonAmong(packages.Environment{}, s.choices()).version[:4])
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s on %s gives the Pythons %v, want %s", specs, platform, got, want)
			}
		}
	}
}

func TestSettingsOfPip(t *testing.T) {
	a := &author{T: t, dir: t.TempDir()}
	for _, name := range []string{"UV_DEFAULT_INDEX", "UV_INDEX_URL", "PIP_INDEX_URL", "PIP_FIND_LINKS", "PIP_NO_INDEX"} {
		t.Setenv(name, "")
	}
	t.Setenv("PIP_EXTRA_INDEX_URL", "https://a https://b")
	t.Setenv("HOME", a.dir)
	a.write(a.dir+"/wheels/README", "")
	t.Setenv("PIP_CONFIG_FILE", a.dir+"/pip.conf")
	const text = "# The mirror\n[global]\nindex-url = https://global\nno-index = yes\nextra-index-url = https://no\n" +
		"Find_Links = ~/wheels\n  https://c/#d\n  # https://not this\n  /missing\n" +
		"\n[install]\nindex-url: https://ada:p;w@install\nno-index = no\n[freeze]\ntrusted-host = other\n"
	want := []string{
		"--extra-index-url=https://a", "--extra-index-url=https://b", "--find-links=" + a.dir + "/wheels",
		"--find-links=https://c/#d", "--index-url=https://ada:p;w@install",
	}
	for _, saved := range []string{text, strings.ReplaceAll(text, "\n", "\n\t"), "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
		a.write(a.dir+"/pip.conf", saved)
		settings, err := readPipSettings()
		if got := indexOptions(settings, nil); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q gives %q (%v), want %q", saved, got, err, want)
		}
	}
}
