package solve

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/testenv"
)

func TestWheelsThatFit(t *testing.T) {
	target, last := python{minor: 13, glibc: 28, abi: "cp313", machine: "x86_64"}, 0
	for _, tags := range []string{
		"py2.py3-none-any", "py3-none-manylinux1_x86_64", "cp39-abi3-manylinux_2_28_x86_64",
		"cp313-cp313-manylinux_2_17_x86_64.manylinux2014_x86_64", "cp313-cp313-manylinux_2_28_x86_64",
	} {
		rank := target.rank("a-1-" + tags + ".whl")
		if rank <= last {
			t.Errorf("%s has the rank %d, want more than %d", tags, rank, last)
		}
		last = rank
	}
	for _, tags := range []string{
		"py2-none-any", "cp312-cp312-manylinux1_x86_64", "cp313-cp313t-manylinux1_x86_64", "cp314-abi3-manylinux1_x86_64",
		"cp313-cp313-manylinux_2_34_x86_64", "cp313-cp313-manylinux_2_17_aarch64", "cp313-cp313-musllinux_1_2_x86_64",
		"cp313-cp313-macosx_11_0_x86_64",
	} {
		if target.rank("a-1-"+tags+".whl") != 0 {
			t.Errorf("%s fits %s, want that it does not", tags, target)
		}
	}
}

func TestChannelHasNoHost(t *testing.T) {
	for channel, want := range map[string]string{
		"conda-forge": "conda-forge", "pkgs/main": "pkgs/main", "https://a:b@example.org/t/token/lab": "lab",
		"https://example.org/t/token": "unnamed", "https://mirror": "unnamed", "example.org": "unnamed", "file:///home/a/bld": "bld",
	} {
		if got := channelName(channel); got != want {
			t.Errorf("%s has the name %q, want %q", channel, got, want)
		}
	}
}

// author has the real solvers, a conda channel with empty packages, and an index with a password.
type author struct {
	*testing.T
	dir, cache, served string
	records            map[string]any
}

func newAuthor(t *testing.T) *author {
	testenv.Slow(t)
	for _, v := range testenv.NeedChannel(t) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	a := &author{t, t.TempDir(), t.TempDir(), t.TempDir(), map[string]any{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" && strings.HasPrefix(r.URL.Path, "/simple") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.Header.Del("If-Modified-Since")
		w.Header().Set("Cache-Control", "no-store, max-age=0")
		http.FileServer(http.Dir(a.served)).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Setenv("CONDA_CHANNELS", server.URL+"/lab,conda-forge")
	t.Setenv("PIP_NO_INDEX", "0")
	t.Setenv("PIP_INDEX_URL", strings.Replace(server.URL, "//", "//ada:secret@", 1)+"/simple")
	a.write(a.served+"/lab/linux-64/repodata.json", "{}")
	a.release("base", "1")
	return a
}

func (a *author) write(path, text string) {
	a.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		a.Fatal(err)
	}
}

func (a *author) pack(file string, files map[string]string) {
	dir := a.TempDir()
	args := []string{"-C", dir, "-caf", file}
	for name, text := range files {
		a.write(dir+"/"+name, text)
		args = append(args, name)
	}
	a.write(file, "")
	if out, err := exec.Command("tar", args...).CombinedOutput(); err != nil {
		a.Fatalf("tar: %v: %s", err, out)
	}
}

func (a *author) release(name, version string, depends ...string) {
	record := map[string]any{"name": name, "version": version, "build": "0", "build_number": 0, "subdir": "noarch", "depends": append([]string{}, depends...)}
	index, _ := json.Marshal(record)
	file := a.served + "/lab/noarch/" + name + "-" + version + "-0.tar.bz2"
	a.pack(file, map[string]string{
		"info/index.json": string(index), "info/files": "",
		"site-packages/x.dist-info/METADATA": "Name: py_" + name + "\nVersion: " + version + "\n",
	})
	record["sha256"], record["size"], _ = hashFile(file)
	a.records[filepath.Base(file)] = record
	index, _ = json.Marshal(map[string]any{"packages": a.records})
	a.write(a.served+"/lab/noarch/repodata.json", string(index))
}

func (a *author) releaseWheel(name, version, metadata string) {
	dir := a.served + "/simple/" + name
	a.write(dir+"/README", "")
	if _, err := (distribution{name, version, metadata}).writeWheel(dir); err != nil {
		a.Fatal(err)
	}
}

func (a *author) lock(table string, update *Update) (*Project, error) {
	a.Helper()
	a.write(a.dir+"/definition.toml", "format = 2\nname = 'a'\nversion = '1'\ntitle = 'A'\nrun.command = ['true']\n"+
		"output = [{ name = 'out', main = true, file = 'out' }]\n[packages]\n"+table)
	b, err := definition.Load(os.DirFS(a.dir), ".")
	if err != nil {
		a.Fatal(err)
	}
	p := &Project{Dir: a.dir, Bundle: b, Cache: a.cache, Note: func(text string) { a.Log(text) }}
	return p, p.Lock(a.Context(), update)
}

// want compares the packages that are not from conda-forge.
func (a *author) want(table string, update *Update, want string) {
	a.Helper()
	p, err := a.lock(table, update)
	var got []string
	for _, pkg := range p.Bundle.Definition.Lock.For(packages.X86).ByName() {
		if pkg.Channel != "conda-forge" {
			got = append(got, pkg.Name+pkg.Version)
		}
	}
	if err != nil || strings.Join(got, " ") != want {
		a.Fatalf("%s locks %v (%v), want %s", table, got, err, want)
	}
}

func (a *author) refuses(table, want string) {
	a.Helper()
	if _, err := a.lock(table, nil); !regexp.MustCompile("(?s)" + want).MatchString(fmt.Sprint(err)) {
		a.Errorf("%s gives %v, want an error with %s", table, err, want)
	}
}

// asColleague fetches the lock with an empty cache of packages.
func (a *author) asColleague(table string) {
	a.Helper()
	before, _ := os.ReadFile(a.dir + "/" + packages.LockFile)
	os.RemoveAll(a.cache + "/packages")
	p, err := a.lock(table, nil)
	if lock := p.Bundle.Definition.Lock; err != nil || !bytes.Equal(lock.Text(), before) || bytes.Contains(before, []byte("127.0")) {
		a.Fatalf("a colleague has the lock %s (%v), want it unchanged and without a host", lock.Text(), err)
	} else if err := p.Fetch(a.Context(), lock.All(), nil); err != nil {
		a.Fatal(err)
	}
}

func TestCondaKeepsVersions(t *testing.T) {
	a := newAuthor(t)
	a.release("fit", "1", "base")
	a.release("plot", "1")
	a.want("conda = ['fit', 'plot']", nil, "base1 fit1 plot1")
	a.release("base", "2")
	a.release("fit", "2", "base")
	a.release("fit", "3", "__glibc >=2.30")
	a.release("plot", "2")
	a.release("new", "1", "base >=2")
	a.asColleague("conda = ['plot', 'fit']")

	a.want("conda = ['fit', 'plot', 'new']", nil, "base2 fit1 new1 plot1")
	a.want("conda = ['fit', 'plot']", &Update{Names: []string{"plot"}}, "base2 fit1 plot2")
	a.want("conda = ['fit']", &Update{}, "base2 fit2")
	a.refuses("conda = ['new',\n'base<2']", "Could not solve.*definition.toml:9: base<2")

	a.write(a.dir+"/mac.yml", "dependencies:\n- libcxx=19=h1_0\n- plot=1=mac_0\n- base=1.5=mac_0\n")
	a.want("from = 'mac.yml'", nil, "base2 plot1")
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")
	t.Setenv(mirrorVariable, "file:///nowhere")
	a.want("from = 'mac.yml'", nil, "base2 plot1")
	a.cache = t.TempDir()
	a.refuses("conda = ['fit']", "Install micromamba by hand")
}

func testWheelsLeaveCondaAlone(a *author) {
	a.releaseWheel("py-base", "2", "")
	a.releaseWheel("walk", "1", "Requires-Dist: py-base\n")
	a.releaseWheel("walk", "3", "Requires-Dist: py-base>=2\n")
	a.want("conda = ['base']\npip = ['walk']", nil, "base1 py-base2 walk3")
	a.want("conda = ['base=1']\npip = ['walk']", nil, "base1 walk1")
	a.refuses("conda = ['base=1']\npip = ['walk>2']", "py-base>=2.*definition.toml:9: walk>2")

	a.releaseWheel("walk", "2", "")
	a.pack(a.served+"/simple/old/old-1.tar.gz", map[string]string{
		"old-1/setup.py": "import setuptools; setuptools.setup(name='old', version='1', py_modules=['old'])", "old-1/old.py": "",
	})
	a.write(a.dir+"/my lib/pyproject.toml", "project = { name = 'mine', version = '4' }")
	a.write(a.dir+"/my lib/mine.py", "")
	const all = "conda = ['base=1']\npip = ['walk', 'old', './my lib']"
	a.want(all, nil, "base1 mine4 old1 walk1")
	a.write(a.dir+"/my lib/notes.txt", "not in the wheel")
	defer syscall.Umask(syscall.Umask(0o002))
	a.asColleague(all)

	// The module is outside the folder, and an earlier build has left a newer copy.
	a.write(a.dir+"/my lib/setup.cfg", "[options]\npackage_dir = =../src\npy_modules = mine")
	for _, text := range []string{"GAIN = 1", "GAIN = 2"} {
		a.write(a.dir+"/src/mine.py", text)
		a.write(a.dir+"/my lib/build/lib/mine.py", "GAIN = 0")
		p, err := a.lock("pip = ['./my lib']", nil)
		locked := p.Bundle.Definition.Lock.All()
		if wheel, _ := os.ReadFile(p.Path(locked[len(locked)-1])); err != nil || !bytes.Contains(wheel, []byte(text)) {
			a.Errorf("the wheel lacks %s (%v)", text, err)
		}
	}

	a.write(a.dir+"/mac-1-cp313-cp313-macosx_11_0_arm64.whl", "bytes")
	a.refuses("pip = ['mac-1-cp313-cp313-macosx_11_0_arm64.whl']", "definition.toml:8: .*is not compatible with.*manylinux")
}
