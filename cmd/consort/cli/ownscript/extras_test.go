package ownscript

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// inRepository makes ~/study the project, and tracks what the commands create there.
func inRepository(commands string) string { return "cd ..; git init -q; " + commands + "; git add .; " }

// complete delivers the outputs of a job, by their stored paths, and returns the paths that were withheld.
func (p *testProject) complete(s *Script, outputs map[string]string) (withheld []string) {
	p.Helper()
	job := &userapi.Job{}
	job.ID = "j1"
	job.Phase = "COMPLETED"
	out := receive.Outputs{Job: job}
	for _, stored := range slices.Sorted(maps.Keys(outputs)) {
		content := outputs[stored]
		m := userapi.Member{Path: stored, Size: int64(len(content)), SHA256: filelist.Hash([]byte(content))}
		out.Files = append(out.Files, receive.MemberFile(job.ID, "files", len(out.Files), m, stored))
	}
	d := &delivery.Delivery{Job: job.ID, Dir: s.Origin.Results}
	d.Fetch = func(staging string, files []*delivery.File) (err error) {
		for _, f := range files {
			content := outputs[f.Source.(receive.Source).Member]
			err = errors.Join(err, os.WriteFile(filepath.Join(staging, f.Staged), []byte(content), 0o644))
		}
		return err
	}

	report, err := s.Origin.Deliver(p.Context(), d, "", out)
	if err == nil {
		err = s.Origin.Save(p.Context())
	}
	if err != nil {
		p.Errorf("deliver %v: %v", outputs, err)
	}

	for _, w := range report.Withheld {
		withheld = append(withheld, w.Path)
	}
	return withheld
}

func TestWhatTheProjectAdds(t *testing.T) {
	type byPath = map[string]string
	const ignoresOut = "git init -q; echo out/ >.gitignore"
	data := inRepository("mkdir data; touch data/a; echo '*.big' >.gitignore")

	for _, c := range []struct {
		name, files string
		produced    byPath // by an earlier job with the command "true"
		then        string // shell commands after that job
		command     Command
		sent, note  string
		lacksData   bool
	}{
		{name: "tracked", files: data, sent: "../data/, ../data/a"},
		{name: "home is no project", files: "cd; git init -q; touch a; git add a"},
		{name: "no repository", files: "touch ../a"},
		{
			name: "modules in PYTHONPATH", command: Command{Words: []string{"a.py"}, Env: []string{"PYTHONPATH=../lib"}},
			files: `git init -q ..; echo import new, keys, far >a.py; mkdir ../lib; cd ../lib
				echo keys.py >.gitignore; touch new.py keys.py ~/far.py; ln -s ~/far.py .`,
			sent: "../lib/, ../lib/far.py, ../lib/new.py, a.py", note: "--with: ../lib/keys.py", lacksData: true,
		},
		{
			name: "only named in a shell's text", command: Command{OnlyNamed: true, Words: []string{"sh", "-c", "python s/a.py <in >o/1; echo 2 * s"}},
			files: "mkdir s; echo import b >s/a.py; touch in other s/{b,c}.py", sent: "in, o/, s/, s/a.py, s/b.py",
			note: "write a / after its name: s",
		},
		{
			name: "trial of the same program", files: ignoresOut, produced: byPath{"out/a": "1"}, command: Command{Results: "b"},
			sent: "out/", lacksData: true,
		},
		{
			name: "module that a nested repository ignores", command: Command{Words: []string{"a.py"}, Env: []string{"PYTHONPATH=sub"}},
			files: "git init -q; git init -q sub; echo import keys >a.py; echo keys.py >sub/.gitignore; touch sub/keys.py",
			sent:  "a.py, sub/", lacksData: true,
		},
		{name: "key in pip.conf", files: inRepository("echo 'index-url = https://example.org/s?token=k3y4k3y4k3y4' >pip.conf"),
			sent: "../pip.conf", note: "../pip.conf"},
		{
			name: "program for macOS above", files: inRepository(`printf '\xcf\xfa\xed\xfe' >model; echo model >work/m.sh`),
			command: Command{Words: []string{"m.sh"}}, sent: "../model, m.sh", note: "built for macOS",
		},
		{name: "produced", files: ignoresOut, produced: byPath{"out/a/b": "1"}, sent: "out/, out/a/, out/a/b", note: "files: out/a/b"},
		{name: "produced above", files: "git init -q ..", produced: byPath{".consort-above/1/a": "1"}, sent: "../a"},
		{
			name: "own output with --reuse", files: ignoresOut, produced: byPath{"out/a": "1"}, command: Command{IsRepeatable: true},
			sent: "out/", lacksData: true,
		},
		{
			name: "other output with --reuse", files: ignoresOut, produced: byPath{"out/a": "1"},
			command: Command{Words: []string{"ls"}, IsRepeatable: true}, sent: "out/, out/a",
		},
		{
			name: "damaged record", files: ignoresOut, produced: byPath{"out/a": "1"}, then: "truncate -s 9 ~/state/records/*.json",
			sent: "out/", note: "is damaged", lacksData: true,
		},
		{
			name: "only named", command: Command{OnlyNamed: true, Words: []string{"a.py", "raw/1", "--out=cal/g/1"}},
			files: inRepository("touch lib.py other; cd work; mkdir raw; touch raw/{1,2} c.py; echo import b >a.py; echo import lib >b.py"),
			sent:  "../lib.py, a.py, b.py, cal/, cal/g/, raw/, raw/1",
		},
		{
			name: "only a named module", command: Command{OnlyNamed: true, Words: []string{"python", "-m", "p.fit"}},
			files: "mkdir p; touch p/{__init__,model,other}.py; echo 'from . import model' >p/fit.py",
			sent:  "p/, p/__init__.py, p/fit.py, p/model.py",
		},
		{
			name: "only named, with an own package", command: Command{OnlyNamed: true, Words: []string{"a.py"}},
			files: inRepository("mkdir -p src/p; touch setup.py src/p/{__init__.py,table}; echo import p >work/a.py"),
			sent:  "../src/, ../src/p/, ../src/p/__init__.py, ../src/p/table, a.py",
		},
		{
			name: "only a named shell script", command: Command{OnlyNamed: true, Words: []string{"a.sh"}},
			files: `printf '%s\n' '. ./b.sh' 'if :; then source c.sh; fi' '. "$(dirname "$0")/d.sh"' '. $MORE' >a.sh; touch {b..e}.sh`,
			sent:  "a.sh, b.sh, c.sh, d.sh", note: unknownSource.Text + ": $MORE",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newProject(t, c.files)
			if c.produced != nil {
				p.complete(p.mustRead(Command{}), c.produced)
				p.shell(c.then)
			}
			s := p.mustRead(c.command)
			s.ReportProducts()

			if got := sentPaths(s); got != c.sent {
				t.Errorf("sent %q, want %q", got, c.sent)
			}
			if !strings.Contains(p.notes, c.note) || c.note == "" && !c.lacksData && strings.Contains(p.notes, "Not uploaded") {
				t.Errorf("got the notes %q, want %q", p.notes, c.note)
			}
		})
	}
}

func TestWhichCodeAJobMayReplace(t *testing.T) {
	p := newProject(t, "printf '#!one' >mine; mkdir venv; touch venv/pyvenv.cfg")
	outputs := func(text string) map[string]string {
		return map[string]string{"built": text, "edited": text, "mine": text, "module.py": text, "o/env.yml": text, "venv/bin/ls": text}
	}
	p.complete(p.mustRead(Command{Fetch: []string{"*.py", "*.yml", "mine"}}), outputs("#!one"))
	p.shell("printf '#!own' >edited")

	withheld := p.complete(p.mustRead(Command{}), outputs("#!two"))
	if want := []string{"edited", "mine", "module.py", "o/env.yml", "venv/bin/ls"}; !slices.Equal(withheld, want) {
		t.Errorf("withheld %q, want %q", withheld, want)
	}

	p.mustRead(Command{})
	if want := "--attach j1 --fetch edited --fetch mine"; !strings.Contains(p.notes, want) {
		t.Errorf("got the notes %q, want a warning about the old programs with %q", p.notes, want)
	}
}

func TestOutputsThatAJobDoesNotGet(t *testing.T) {
	p := newProject(t, "git init -q; echo '*.h5' >.gitignore; touch fit.sh")
	fit := Command{Words: []string{"fit.sh"}, IsRepeatable: true}
	p.complete(p.mustRead(Command{}), map[string]string{"before.h5": "1"})
	p.complete(p.mustRead(fit), map[string]string{"own.h5": "1"})
	p.complete(p.mustRead(Command{}), map[string]string{"before.h5": "2", "more.h5": "1"})
	p.complete(p.mustRead(Command{Words: []string{"ls"}}), map[string]string{"later.h5": "1"})

	if got, want := sentPaths(p.mustRead(fit)), "before.h5, fit.sh, more.h5"; got != want {
		t.Errorf("with --reuse, the command gets %q, want %q", got, want)
	}
	sweep := Command{Words: []string{"sh", "-c", "sh fit.sh 2"}, Sweep: "scan"}
	if got, want := sentPaths(p.mustRead(sweep)), "before.h5, fit.sh, later.h5, more.h5"; got != want {
		t.Errorf("a sweep of the same script gets %q, want %q", got, want)
	}
}

func TestWhichChangesStopASweep(t *testing.T) {
	p := newProject(t, inRepository("touch paper.tex p.cfg work/run.log"))
	command := Command{Words: []string{"make"}, Sweep: "scan"}
	stored := p.mustRead(command).Folder
	p.shell("cd ..; echo 1 | tee paper.tex p.cfg work/run.log")

	command.Without = []string{"*.tex"}
	s := p.mustRead(command)
	s.IsEarlierOwn = true
	if got, want := s.Compare(stored, false).Edits, []string{"../p.cfg"}; !slices.Equal(got, want) {
		t.Errorf("the sweep is stopped by %q, want %q", got, want)
	}
}

func TestParallelStepsShareTheRecord(t *testing.T) {
	p := newProject(t, "git init -q; echo '*' >.gitignore")
	steps := map[string]*Script{}
	for _, name := range []string{"a", "b", "c", "d"} {
		steps[name] = p.mustRead(Command{})
	}
	var all sync.WaitGroup
	for name, s := range steps {
		all.Go(func() { p.complete(s, map[string]string{name: name}) })
	}
	all.Wait()

	if got, want := sentPaths(p.mustRead(Command{})), "a, b, c, d"; got != want {
		t.Errorf("the next job gets %q, want %q", got, want)
	}
}

func TestStoredSweepKeepsItsFiles(t *testing.T) {
	p := newProject(t, "echo 'sh ../lib.sh' >a.sh; touch ../lib.sh")
	command := Command{Words: []string{"a.sh"}, Sweep: "scan", Key: "ed25519:" + strings.Repeat("A", 43)}
	bundleOf := func(s *Script) *definition.Bundle {
		project, err := s.Project(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		return project.Bundle
	}
	continues := func(stored *Script) *Script {
		s := p.mustRead(command)
		s.IsEarlierOwn = stored.place() != "" // released clients have kept no record
		if _, err := s.Continue(bundleOf(stored), stored.Folder); err != nil {
			t.Fatal(err)
		}
		changes := s.Compare(stored.Folder, true)
		s.KeepStored(stored.Folder, changes)
		if changes.Edits != nil || bundleOf(s).Digest != bundleOf(stored).Digest {
			t.Errorf("the sweep with %q has a new version with %q, want the same", sentPaths(stored), sentPaths(s))
		}
		return s
	}

	withoutProject := p.mustRead(command)
	p.shell(inRepository("true"))
	s := continues(withoutProject)
	if err := s.Renew(); err != nil || sentPaths(s) != "../lib.sh, a.sh" || s.place() != "study/work" {
		t.Errorf("a new version has %q at %q (%v), want the whole project", sentPaths(s), s.place(), err)
	}

	forged := append(slices.Clone(s.Folder), script.File{Entry: filelist.Entry{Path: script.AbovePath(1, "planted")}})
	if changed := p.mustRead(command).Compare(forged, false).Edits; len(changed) != 1 {
		t.Errorf("a file that only the server lists gives the changes %q, want that file", changed)
	}

	p.shell("cp -a ~/study ~/renamed")
	p.dir = p.home + "/renamed/work"
	continues(s)
}
