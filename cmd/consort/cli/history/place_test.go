package history

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filestamp"
)

// machine has a home directory with the client's state.
type machine struct {
	*testing.T
	home string
}

func newMachine(t *testing.T, commands string) machine {
	m := machine{t, delivery.WithoutLinks(t.TempDir())}
	t.Setenv("HOME", m.home)
	if filestamp.Identity(m.home) == "" {
		t.Skip("the file system has no birth times")
	}
	m.shell(commands)
	return m
}

func (m machine) shell(commands string) {
	m.Helper()
	if out, err := exec.Command("sh", "-ec", "cd; "+commands).CombinedOutput(); err != nil {
		m.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

func (m machine) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m machine) open(dir string) *Record {
	m.Helper()
	r, err := Open(m.home+"/state", m.home+"/"+dir, m.home+"/"+dir)
	m.must(err)
	return r
}

// run records a job that was started in the top of a project, and has written some files.
func (m machine) run(id, dir string, outputs ...string) *Step {
	m.Helper()
	r := m.open(dir)
	s := r.NewStep(m.home+"/"+dir, m.home+"/"+dir, time.Now())
	s.ID, s.Words, s.IsDelivered = id, []string{"fit.sh"}, true
	s.Submission = &Submission{Origin: fmt.Appendf(nil, `{"here":%q}`, s.Dir)}
	for _, name := range outputs {
		m.must(os.WriteFile(filepath.Join(s.Dir, name), nil, 0o600))
		s.Add(filepath.Join(s.Dir, name), Output{Content: Content{SHA256: id}, Job: id, Grant: new(Grant)})
	}
	m.must(r.Save(s))
	return s
}

// wantProduced compares the produced files of a project, which are written as PATH:JOB.
func (m machine) wantProduced(dir, want string) {
	m.Helper()
	files := m.open(dir).Produced(m.home + "/" + dir).Files
	var got []string
	for _, path := range slices.Sorted(maps.Keys(files)) {
		got = append(got, strings.TrimPrefix(path, m.home+"/")+":"+files[path].Job)
	}
	if strings.Join(got, " ") != want {
		m.Errorf("the project %s has produced %q, want %q", dir, got, want)
	}
}

func TestWhichProjectHasTheSteps(t *testing.T) {
	for _, c := range []struct{ name, commands, dir, want string }{
		{"renamed", "mv p/a p/b", "p/b", "p/a-fig:j1 p/b/out:j1"},
		{"moved", "mkdir q; mv p/a 'q/<ä>'", "q/<ä>", "p/a-fig:j1 q/<ä>/out:j1"},
		{"parent renamed", "mv p q", "q/a", "q/a-fig:j1 q/a/out:j1"},
		{"both renamed", "mv p q; mv q/a q/b", "q/b", "q/a-fig:j1 q/b/out:j1"},
		{"copy", "cp -a p/a p/b", "p/b", ""},
		{"original of a copy", "cp -a p/a p/b", "p/a", "p/a-fig:j1 p/a/out:j1"},
		{"successor", "mv p/a p/old; cp -a p/old p/a", "p/a", ""},
		{"predecessor", "mv p/a p/old; cp -a p/old p/a", "p/old", "p/a-fig:j1 p/old/out:j1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, "mkdir -p p/a")
			m.run("j1", "p/a", "out", "../a-fig")
			m.shell(c.commands)
			m.wantProduced(c.dir, c.want)
			m.wantProduced(c.dir, c.want)
		})
	}
}

func TestRenameKeepsKeys(t *testing.T) {
	m := newMachine(t, "mkdir a")
	first := m.run("j1", "a")
	m.shell("mv a old; mkdir a")
	other := m.run("j2", "a")
	again := m.run("j3", "old")

	if again.Key() != first.Key() || again.CommandID("x") != first.CommandID("x") {
		t.Errorf("the command has the alias %q after the rename, want %q", again.Alias, first.Alias)
	}
	if other.Key() == first.Key() {
		t.Error("the command of the new project has the key of the old one, want another key")
	}
}

func TestTakeOver(t *testing.T) {
	m := newMachine(t, "mkdir a other")
	m.run("j1", "a", "out")
	m.run("j2", "other", "out")
	m.shell("mv a b")
	m.open("b")
	m.shell("cp -a b c; rm -r b")
	m.wantProduced("c", "")

	for old, want := range map[string]bool{"a": false, ".": false, "b": true} {
		if found, err := m.open("c").TakeOver(filepath.Join(m.home, old), m.home+"/c"); found != want || err != nil {
			t.Errorf("steps were found at %s: %t (%v), want %t", old, found, err, want)
		}
	}
	m.wantProduced("c", "c/out:j1")
}

func TestSubmissionIsFoundFromElsewhere(t *testing.T) {
	m := newMachine(t, "mkdir -p p/a elsewhere")
	m.run("j1", "p/a")
	m.shell("mv p/a p/b; mkdir p/a; mv p q")

	s := m.open("elsewhere").Submitted("j1", m.home+"/elsewhere")
	if want := fmt.Sprintf(`{"here":%q}`, m.home+"/q/b"); s == nil || string(s.Submission.Origin) != want {
		t.Errorf("found %+v, want a step with the origin %s", s, want)
	}
}

func TestReleasedRecords(t *testing.T) {
	m := newMachine(t, "mkdir -p a state/history state/runs state/produced; touch a/out")
	dir := m.home + "/a"
	for file, text := range map[string]string{
		"history/" + filelist.Hash([]byte("j1"))[:32]: `{"root":"DIR"} {"name":"j1","kind":"run","id":"j1","dir":"DIR"}
			{"files":{"DIR/a.dat":{}},"present":{"DIR/*.dat":["a.dat","b.dat"]},"index":["DIR/a.dat"]}`,
		"runs/j1": `{"here":"DIR","sent":{"a.dat":"1"}}`,
		"runs/j2": `{"here":"DIR","inPlace":"tycho:/x"}`,
		"produced/" + filelist.Hash([]byte(dir))[:32]: `{"project":"DIR","files":{"DIR/out":{"job":"j0","sha256":"1"}}}`,
	} {
		m.must(os.WriteFile(m.home+"/state/"+file+".json", []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600))
	}
	m.shell("cksum state/*/*.json >sums")
	m.wantProduced("a", "a/out:j0")

	m.shell("mv a b; touch -d tomorrow state/history/* 2>/dev/null || true")
	m.wantProduced("b", "b/out:j0")
	r := m.open("b")
	s := r.Submitted("j1", "")
	got := fmt.Sprint(string(s.Submission.Origin), r.Sent(s.Submission.Sent), s.Inputs.Present, s.Inputs.Index)
	want := `{"here":"DIR"}map[a.dat:1] map[DIR/*.dat:{[a.dat b.dat] []}] [DIR/a.dat]`
	if want = strings.ReplaceAll(want, "DIR", m.home+"/b"); got != want {
		t.Errorf("the step has %s, want %s", got, want)
	}
	if s := r.Submitted("j2", ""); s == nil || s.Kind != InPlace {
		t.Errorf("the job in place has the step %+v, want its request", s)
	}
	m.shell("cksum state/history/* state/produced/* state/runs/* | cmp - sums")
}

func TestListsAreStoredOnce(t *testing.T) {
	m := newMachine(t, "mkdir a")
	r := m.open("a")
	var names []string
	for i := range 5000 {
		names = append(names, fmt.Sprintf("N%05d.dat", i))
	}
	for i := range 20 { // the directory grows
		s := r.NewStep(m.home+"/a", m.home+"/a", time.Now())
		s.Inputs.Present = map[string]List{"*.dat": {Names: names[:4981+i]}}
		m.must(r.Save(s))
	}
	m.shell("[ $(cat state/records/*.json state/records/lists/* | wc -c) -lt 200000 ]") // a list has 55,000 bytes

	r = m.open("a")
	r.opened = r.opened.Add(2 * time.Hour)
	for _, s := range r.Steps()[:19] {
		r.Remove(s)
	}
	r.Prune(m.home + "/a")
	list := r.LoadInputs(r.Steps()[0]).Present["*.dat"]
	if got := r.Expand(list); !slices.Equal(got, names) {
		t.Errorf("the last list has %d names, want all %d", len(got), len(names))
	}
	m.shell(fmt.Sprintf("[ $(ls state/records/lists | wc -l) = %d ]", len(list.Pieces)))
}

func TestOldStepsSurviveARename(t *testing.T) {
	m := newMachine(t, "mkdir a other")
	m.run("j1", "a", "out")
	m.shell("touch -t 202001010000 state/records/*.json; mv a b")
	for range 2 {
		m.open("other").Prune(m.home + "/other")
	}
	m.wantProduced("b", "b/out:j1")

	m.shell("touch -t 202001010000 state/records/*.json; rm -r b; touch -t 202101010000 state/records/*.missing")
	m.open("other").Prune(m.home + "/other")
	m.shell(`[ "$(ls state/records)" = lists ]`)
}

func TestReleasedRecordOfARenamedProject(t *testing.T) {
	m := newMachine(t, "mkdir -p a state/produced; touch a/old")
	m.run("j1", "a", "out")
	m.shell(`echo '{"project":"'$PWD'/a","files":{"'$PWD'/a/old":{"job":"j2"}}}' >state/produced/1.json; mv a b`)
	m.wantProduced("b", "b/old:j2 b/out:j1")
}

func TestDamagedBodyIsNotOverwritten(t *testing.T) {
	m := newMachine(t, "mkdir a")
	m.run("j1", "a", "out")
	m.shell("for f in state/records/*.json; do head -2 $f >two; cp two $f; done")
	r := m.open("a")
	if err := r.Save(r.Steps()[0]); err == nil || r.Damage == nil {
		t.Errorf("saving has returned %v with the damage %v, want an error that names the file", err, r.Damage)
	}
}
