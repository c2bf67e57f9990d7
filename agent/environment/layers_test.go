package environment

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/testenv"
)

// realSite runs the installers on this machine.
type realSite struct {
	*testing.T
	Store
	Folder
	code, cache string

	mu      sync.Mutex
	fetched []string
}

func newRealSite(t *testing.T) *realSite {
	testenv.Slow(t)
	testenv.Need(t, "cc")
	for _, v := range testenv.NeedChannel(t) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	s := &realSite{T: t, code: t.TempDir(), cache: t.TempDir()}
	s.Logger = slog.New(slog.DiscardHandler)
	s.Folder = Folder{t.TempDir(), t.TempDir()}
	t.Setenv("PIP_FIND_LINKS", s.code)
	script, _ := filepath.Abs(testenv.DependOn("testdata/wheels.sh"))
	s.sh("sh " + script)
	return s
}

func (s *realSite) sh(lines string) string {
	s.Helper()
	cmd := exec.Command("sh", "-ec", lines)
	cmd.Dir = s.code
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("%s: %v: %s", lines, err, out)
	}
	return strings.TrimSpace(string(out))
}

// request locks a table of packages, with the versions of the last one.
func (s *realSite) request(author, table string) Request {
	s.Helper()
	text := "format = 2\nname = 'a'\nversion = '1'\ntitle = 'A'\nrun.command = ['true']\n" +
		"output = [{ name = 'out', main = true, file = 'out' }]\n[packages]\n" + table
	attempt, err := os.MkdirTemp(s.Work, "job")
	err = errors.Join(err, os.Mkdir(attempt+"/own", 0o700), os.WriteFile(s.code+"/definition.toml", []byte(text), 0o600))
	b, loadErr := definition.Load(os.DirFS(s.code), ".")
	if err := errors.Join(err, loadErr); err != nil {
		s.Fatal(err)
	}
	p := &solve.Project{Dir: s.code, Bundle: b, Cache: s.cache, Note: func(string) {}}
	if err := p.Lock(s.Context(), nil); err != nil {
		s.Fatal(err)
	}

	return Request{
		Folder: s.Folder, Attempt: attempt, Code: "a@1", Author: author, LoginNode: true,
		Offer:       &packages.Offer{MaxBytes: 1e10, MaxFiles: 1e6},
		Environment: &p.Bundle.Definition.Lock.Environments[0],
		IsAbandoned: func() bool { return false }, Started: func(string) {},
		Fetch: func(_ context.Context, pkg packages.Package, w io.Writer) error {
			s.mu.Lock()
			s.fetched = append(s.fetched, pkg.Name)
			s.mu.Unlock()
			content, err := os.ReadFile(p.Path(pkg))
			_, writeErr := w.Write(content)
			return errors.Join(err, writeErr)
		},
	}
}

// provide returns the prefix. wantFetched lists the packages that must be new, or has "python" for a new base.
func (s *realSite) provide(r Request, wantFetched ...string) string {
	s.Helper()
	s.fetched = nil
	provided, err := s.Provide(s.Context(), r)
	if failure, is := errors.AsType[*Failure](err); is {
		s.Log(failure.Log)
	}
	slices.Sort(s.fetched)
	hasNewBase := slices.Contains(wantFetched, "python") && slices.Contains(s.fetched, "python")
	if err != nil || !hasNewBase && !slices.Equal(s.fetched, wantFetched) {
		s.Fatalf("the site has fetched %v (%v), want %v", s.fetched, err, wantFetched)
	}
	return Prefix(provided.Dir)
}

func (s *realSite) wantWorking(prefix string) {
	s.Helper()
	const want = "42 north True 99"
	for _, command := range []string{"sky", "old-sky", "python -c 'import sky.user; sky.user.main()'"} {
		if got := s.sh(prefix + "/bin/" + command); got != want {
			s.Errorf("%s prints %q, want %q", command, got, want)
		}
	}
	if got := s.sh(prefix + "/bin/pydoc3 sky.user"); !strings.Contains(got, "main()") {
		s.Errorf("a script of conda does not find a wheel: %s", got)
	}
}

const (
	condaList   = "conda = ['python=3.13', 'tabulate']\n"
	threeWheels = condaList + "pip = ['core', 'user', 'tabulate==99']"
	fourWheels  = condaList + "pip = ['core', 'user', 'tabulate==99', 'added']"
)

func TestEachLayerIsInstalledOnce(t *testing.T) {
	s := newRealSite(t)
	first := s.provide(s.request("ada", threeWheels), "python")
	s.wantWorking(first)

	// The installer is killed.
	r := s.request("ada", fourWheels)
	ctx, kill := context.WithCancel(t.Context())
	r.Started = func(string) { kill() }
	if _, err := s.Provide(ctx, r); err == nil {
		t.Fatal("want that a killed installation fails")
	}

	second := s.provide(s.request("ada", fourWheels), "added")
	s.wantWorking(second)
	const module = "/lib/python3.13/site-packages/sky/user/__pycache__/__init__.cpython-313.pyc"
	s.sh("test " + first + module + " -ef " + second + module + "; " + second + "/bin/python -c 'import added'")
	if got := s.sh("du -sm " + first + " " + second + " | tail -n 1 | cut -f 1"); got != "1" && got != "2" {
		t.Errorf("the second environment takes %s MiB, want at most 2", got)
	}

	fewer := s.provide(s.request("ada", condaList+"pip = ['added']"))
	s.sh("! " + fewer + "/bin/python -c 'import sky'; " + fewer + "/bin/tabulate --help")

	// A purge of the disk takes a file of a layer, and a job writes to another one.
	s.sh("chmod -R u+w " + s.Dir + "/w*; rm " + s.Dir + "/w*/env/share/sky/pole")
	s.sh("truncate -s 20 " + first + module)
	if err := s.Check(filepath.Dir(second), true); !errors.Is(err, ErrChanged) {
		t.Errorf("an environment that shares a changed file gives %v, want ErrChanged", err)
	}
	s.wantWorking(s.provide(s.request("ada", fourWheels), "core", "user"))

	if testenv.SoakTier() {
		other := s.provide(s.request("bob", fourWheels), "python")
		s.sh("! test " + first + "/bin/python -ef " + other + "/bin/python")
	}
}

// The lock has no uv, as those of earlier releases.
func TestLayersAreWhatUVInstalls(t *testing.T) {
	testenv.Soak(t)
	s := newRealSite(t)
	base := s.provide(s.request("ada", condaList), "python")
	r := s.request("ada", threeWheels)
	layered := s.provide(r, "core", "tabulate", "user")
	s.wantWorking(layered)

	var specs []string
	for _, p := range r.packagesWhere(func(p packages.Package) bool { return p.Kind == packages.Conda }) {
		specs = append(specs, p.Name+"="+p.Version+"="+p.Build)
	}
	plain := t.TempDir() + "/env"
	s.sh("micromamba create --yes --quiet --no-pyc --prefix " + plain + " " + strings.Join(specs, " ") + "; " +
		testenv.NeedProjectTools(t) + "/uv pip install --no-index --python " + plain + " core*.whl user*.whl tabulate*.whl")
	const list = "; find -L . -name __pycache__ -prune -o -name '*.dist-info' -print -prune -o ! -name .lock -print | sort >"
	s.sh("cd " + plain + list + s.code + "/plain; cd " + layered + list + s.code + "/layered; cd " + s.code + "; diff plain layered")
	s.sh(base + "/bin/tabulate --help")
}

func TestAuthorsShareNoLayer(t *testing.T) {
	inSite(t, func(s *site) {
		r := s.request("job", "a")
		r.Environment.Packages = []packages.Package{{Kind: packages.Conda, Name: "python"}, {Kind: packages.Wheel, Name: "a"}}
		base := Installation{Name: "000000ba-aaaaaa", ID: r.baseID(), Author: "ada", State: "installed"}
		wheel := Installation{Name: "w0000000a-aaaaaa", ID: r.wheelID(r.Environment.Packages[1], ""), Author: "ada", State: "installed"}
		whole := Installation{Name: newName(r.Environment.ID), ID: r.Environment.ID, Author: "ada", State: "installing"}
		if err := errors.Join(s.save(&base), s.save(&wheel), s.save(&whole)); err != nil {
			t.Fatal(err)
		}
		for author, wantNew := range map[string]int{"ada": 0, "bob": 2} {
			r.Author = author
			var in Installation
			if err := s.chooseLayers(&r, &in); err != nil || len(in.New) != wantNew {
				t.Errorf("%s would install %v (%v), want %d layers", author, in.New, err, wantNew)
			}
		}

		base.Bytes = r.Offer.MaxBytes + 1
		r.Author = "ada"
		if _, isFailure := errors.AsType[*Failure](errors.Join(s.save(&base), s.chooseLayers(&r, new(Installation)))); !isFailure {
			t.Error("want a Failure for layers that exceed the limit by themselves, and no endless wait for room")
		}

		whole.State = "installed"
		r.Author = "bob"
		err := s.save(&whole)
		if found, findErr := s.find(&r); errors.Join(err, findErr) != nil || found.Name != "" {
			t.Errorf("bob gets the environment %q (%v, %v), want none", found.Name, err, findErr)
		}
	})
}
