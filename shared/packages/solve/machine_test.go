package solve

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"consort/shared/packages"
)

// wantStep locks a list of a script, and checks words of the lock and the notes. A word after "!" must be absent.
func (a *author) wantStep(list string, change func(*Project), update *Update, words ...string) {
	a.Helper()
	p := a.step(".", list)
	change(p)
	notes := ""
	p.Note = func(text string) { notes += text + "\n" }
	if err := p.LockInCache(a.Context(), update); err != nil {
		a.Fatalf("%s%v", notes, err)
	}

	e := p.Bundle.Definition.Lock.For(packages.X86)
	got := notes + "needs " + e.Glibc
	for _, pkg := range e.Packages {
		if pkg.Channel != "conda-forge" {
			got += " " + pkg.Name + "=" + pkg.Version + "=" + pkg.Build
		}
	}
	for _, word := range words {
		if text, isAbsent := strings.CutPrefix(word, "!"); strings.Contains(got, text) == isAbsent {
			a.Errorf("want %q in:\n%s", word, got)
		}
	}
}

func asItIs(*Project) {}

func TestEditKeepsOtherVersions(t *testing.T) {
	a := newAuthor(t)
	list := func(text string) { a.write(a.dir+"/r.txt", text) }
	a.releaseWheel("core", "1", "")
	a.releaseWheel("plot", "1", "")
	list("core\nplot")
	a.wantStep("r.txt", asItIs, nil, "core=1", "plot=1")

	a.releaseWheel("core", "2", "")
	a.releaseWheel("plot", "2", "")
	a.releaseWheel("bar", "1", "")
	a.releaseWheel("modern", "1", "Requires-Dist: core>=2\n")
	list("core\nplot\nbar")
	a.wantStep("r.txt", asItIs, nil, "core=1", "plot=1", "bar=1", "!change")
	list("core\nplot\nbar\nmodern")
	a.wantStep("r.txt", asItIs, nil, "core=2", "plot=1", "had to change: core 1 to 2.")
	a.wantStep("r.txt", asItIs, new(Update), "plot=2", "Updated: plot 1 to 2.")

	list("core\nplot")
	a.wantStep("r.txt", asItIs, nil, "core=1", "plot=1", "!Choosing")
}

func TestOwnVersionIsNoNews(t *testing.T) {
	lock := func(version string) *packages.Lock {
		own := packages.Package{Kind: packages.Wheel, Name: "nbody", Version: version, Source: packages.StubMark + version}
		core := packages.Package{Kind: packages.Wheel, Name: "core", Version: version}
		return &packages.Lock{Environments: []packages.Environment{{Platform: "linux-64", Packages: []packages.Package{core, own}}}}
	}
	if got := strings.Join(changedVersions(lock("1"), lock("2"), false), ", "); got != "core 1 to 2" {
		t.Errorf("got %q, want only the change of core", got)
	}
}

func TestLockFitsTheOldestSite(t *testing.T) {
	a := newAuthor(t)
	for version, tag := range map[string]string{"1": "manylinux_2_28", "2": "manylinux_2_34"} {
		a.releaseWheel("modern", version, "")
		name := a.served + "/simple/modern/modern-" + version + "-py3-none-"
		if err := os.Rename(name+"any.whl", name+tag+"_x86_64.whl"); err != nil {
			t.Fatal(err)
		}
	}
	at := func(glibc string) func(*Project) { return func(p *Project) { p.Glibc = glibc } }

	a.write(a.dir+"/r.txt", "modern")
	a.wantStep("r.txt", at(""), nil, "modern=1", "needs 2.28")
	a.wantStep("r.txt", at("2.36"), nil, "modern=1", "needs 2.28")
	a.wantStep("r.txt", at("2.36"), new(Update), "modern=2", "needs 2.34")

	a.write(a.dir+"/old.txt", "modern==1")
	a.wantStep("old.txt", at("2.36"), nil, "modern=1", "needs 2.28")
}

// releaseBuild is release for one of several builds. conda prefers the higher number.
func (a *author) releaseBuild(name, build string, number int, depends ...string) {
	record := map[string]any{"name": name, "version": "1", "build": build, "build_number": number, "subdir": "noarch", "depends": append([]string{}, depends...)}
	index, _ := json.Marshal(record)
	file := name + "-1-" + build + ".tar.bz2"
	a.pack(a.served+"/lab/noarch/"+file, map[string]string{"info/index.json": string(index), "info/files": ""})
	record["sha256"], record["size"], _ = hashFile(a.served + "/lab/noarch/" + file)
	a.records[file] = record
	a.release("base", "1")
}

func TestJobWithGPUsGetsCUDA(t *testing.T) {
	a := newAuthor(t)
	a.releaseBuild("net", "cpu_0", 0)
	a.releaseBuild("net", "cuda12_0", 200, "__cuda >=12")
	a.write(a.dir+"/environment.yml", "dependencies: [net]")
	with := func(cuda string) func(*Project) { return func(p *Project) { p.CUDA = cuda } }

	a.wantStep("environment.yml", asItIs, nil, "net=1=cpu_0")
	a.wantStep("environment.yml", with("12"), nil, "net=1=cuda12_0", "!Warning")
	a.wantStep("environment.yml", asItIs, nil, "net=1=cpu_0", "!Choosing")
	a.wantStep("environment.yml", with("11"), new(Update), "net=1=cpu_0", "gets net without CUDA")

	a.cache = t.TempDir()
	older := a.step(".", "environment.yml")
	a.lockStep(older)
	inSweep := func(p *Project) {
		p.CUDA = "12"
		p.Earlier = older.Bundle
		p.IsEarlierOwn = true
	}
	a.wantStep("environment.yml", inSweep, nil, "net=1=cuda12_0", "!Warning")
	a.wantStep("environment.yml", with("12"), nil, "net=1=cuda12_0", "!Choosing")
}
