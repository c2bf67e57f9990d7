package status

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/shellword"
)

// world is a directory with a record. Each write gives a file new content, as an unseeded fit does.
type world struct {
	*testing.T
	dir     string
	record  *history.Record
	scripts map[string][]string
	clock   int64

	isBlind    bool                   // the site cannot observe reads
	onlyNode   bool                   // the site sees only the reads of the job's node
	isWithheld func(path string) bool // which unread files a blind job does not receive; may be nil
}

func newWorld(t *testing.T) *world {
	return &world{T: t, dir: delivery.WithoutLinks(t.TempDir()), record: history.New(), scripts: map[string][]string{}}
}

func (w *world) write(path string) {
	w.clock++
	_ = os.MkdirAll(filepath.Dir(path), 0o700) // or the write fails
	content := fmt.Append(nil, w.clock)
	if filepath.Base(path) == "void" {
		content = nil
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		w.Fatal(err)
	}
}

// do plays events: "edit FILE", "rm FILE", "accept FILE", or a script with what it does: <read ?maybe >write -remove !fail
// !blind !detach !partial, and =argument for a file that counts as read at any site. Commas separate the words of a command.
func (w *world) do(events string) {
	for event := range strings.SplitSeq(events, ";") {
		switch words := strings.Fields(event); words[0] {
		case "edit":
			w.write(filepath.Join(w.dir, words[1]))
		case "rm":
			_ = os.Remove(filepath.Join(w.dir, words[1]))
		case "ignore":
			New(w.record, w.dir, w.dir).Ignore(filepath.Join(w.dir, words[1]))
		case "accept":
			w.accept(filepath.Join(w.dir, words[1]))
		default:
			w.run(words[0], words[1:])
		}
	}
}

func (w *world) accept(path string) {
	steps, _ := New(w.record, w.dir, w.dir).Accept(w.Context(), history.NewDisk(hashindex.Open("", "")), path)
	for _, s := range steps {
		w.record.Add(s)
	}
}

func (w *world) run(name string, actions []string) {
	w.clock++
	in := &history.Inputs{Files: map[string]history.Input{}, Present: map[string]history.List{}, IsWhole: true}
	s := &history.Step{
		Name: fmt.Sprint(w.clock), ID: "j1", Kind: history.Run, Dir: w.dir, Words: strings.Split(name, ","), IsDelivered: true,
		First: time.Now(), Started: time.Now(), Inputs: in, Outputs: map[string]history.Output{},
	}
	if main, _, hasArgument := strings.Cut(name, ":"); hasArgument {
		s.Main = filepath.Join(w.dir, main)
		if !exists(s.Main) {
			w.write(s.Main)
		}
	}
	if w.isBlind {
		in.Unobserved = "noatime"
		w.receive(s)
	}
	if w.onlyNode {
		in.OnlyNode = true
		w.receive(s)
		for path, f := range in.Files {
			f.Access = script.NotRead
			in.Files[path] = f
		}
	}
	if s.IsMake() {
		w.receive(s)
		w.record.NoteChecked(s)
		clear(in.Files)
	}
	w.scripts[name] = nil
	for _, action := range actions {
		switch action {
		case "!fail":
			s.HasFailed = true
		case "!blind":
			in.Unobserved = "noatime"
		case "!partial":
			in.IsWhole = false
		case "!detach":
			s.IsDelivered = false
		default:
			w.scripts[name] = append(w.scripts[name], action)
			w.act(s, action[0], filepath.Join(w.dir, action[1:]))
		}
	}
	for family, names := range history.Families(w.dir) {
		in.Present[family] = history.List{Names: names}
	}
	in.NoteCode()
	if s.IsDelivered {
		s.Finish()
	}
	w.record.Add(s)
}

// receive gives a job the files of the directory, as "consort run" does.
func (w *world) receive(s *history.Step) {
	for _, path := range w.files() {
		if w.isWithheld == nil || !w.isWithheld(path) {
			w.act(s, '?', path)
		}
	}
}

func (w *world) files() (paths []string) {
	_ = filepath.WalkDir(w.dir, func(path string, e fs.DirEntry, err error) error { // the function returns no error
		if err == nil && !e.IsDir() {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

func (w *world) act(s *history.Step, kind byte, path string) {
	if kind == '>' || !exists(path) {
		w.write(path)
	}
	content := history.NewDisk(hashindex.Open("", "")).Content(w.Context(), path)
	switch kind {
	case '>':
		s.Add(path, history.Output{Content: content, Job: s.Name})
	case '-':
		_ = os.Remove(path)
		s.Add(path, history.Output{Job: s.Name})
	default:
		f := history.Input{Content: content, Access: script.Read, IsData: filepath.Ext(path) != ""}
		if kind == '?' || kind == '<' && w.isBlind {
			f.Access = script.MaybeRead
		}
		for _, made := range w.record.Makers(w.dir, path, content) {
			w.record.Link(&f, made, path, path)
		}
		s.Inputs.Files[path] = f
		s.Inputs.Present[history.Family(path)] = history.List{Names: history.Families(filepath.Dir(path))[history.Family(path)]}
	}
}

func (w *world) report() (r *Report, lines string) {
	r = New(w.record, w.dir, w.dir).Report(w.Context(), history.NewDisk(hashindex.Open("", "")), Facts{}, Shell{Quote: shellword.Quote})
	for _, e := range r.Entries {
		lines += fmt.Sprintf("%v %s: %s\n", e.Files, e.State, e.Reason)
	}
	return r, lines + strings.Join(slices.Concat(r.Warnings, r.Hints), "\n")
}

func (w *world) wantUpdate(r *Report, events string) {
	for _, command := range r.Commands {
		name := strings.TrimPrefix(command, "consort run ")
		w.run(name, w.scripts[name])
	}
	if after, lines := w.report(); !after.UpToDate || len(after.Commands) > 0 {
		w.Errorf("%s\nafter %q, want everything up to date, but have\n%s", events, r.Commands, lines)
	}
}

func TestStatesAndCommands(t *testing.T) {
	const chain = "fit <model <a.fits >chain; plot <chain <style >fig; "
	for _, c := range []struct{ events, line, commands string }{
		{chain + "edit notes.md", "[fig] up to date", ""},
		{"a <n >x >void; edit n; b <n ?void >y", "[y] up to date", "a"},
		{"a <n >void; a <n ?void >x; edit n; a <n ?void >x", "[x] up to date", ""},
		{chain + "edit model", "[fig] out of date: needs chain", "fit plot"},
		{chain + "edit style", "[chain] up to date", "plot"},
		{chain + "other >b.fits", "[chain] up to date", ""},
		{chain + "edit fig", "[fig] out of date: fig was edited", "plot"},
		{chain + "fit2 <model >chain; edit model", "[fig] out of date: chain has changed", "fit2 plot"},
		{chain + "fit <model >chain !fail", "[chain] failed", "fit plot"},
		{chain + "typo !fail", "[] failed: job j1", "typo"},
		{chain + "typo !fail; other", "[fig] up to date", ""},
		{chain + "plot <chain >other", "[fig] left over", ""},
		{chain + "edit model; fit <model !detach", "[] not downloaded", "--attach j1 plot"},
		{chain + "fit <model !detach; edit model", "[] not downloaded", "fit plot"},
		{"plot <chain >fig; fit <model >chain; edit model", "[fig] out of date", "fit plot"},
		{"fit ?empty >chain; edit empty", "[chain] may be out of date", "fit"},
		{"fit ?notes >chain !blind; plot <chain >fig; edit notes", "[fig] unknown: needs chain", "fit plot"},
		{"fit ?notes >chain !blind; plot ?notes ?chain >fig !blind", "[fig] up to date", ""},
		{"fit ?a.fits >chain !blind; edit b.fits", "b.fits is new", ""},
		{"fit ?raw/1/a.dat ?raw/2/a.dat >chain !blind; edit raw/3/a.dat", "raw/3/a.dat is new", ""},
		{"fit ?a.fits >chain; edit b.fits", "[chain] up to date", ""},
		{"fit <state >state; fit <state >state", "[state] up to date", ""},
		{"a <y <p >x; b <x >y; edit p", "[y] out of date: needs x", "a b"},
		{"a <p >x; b <x <q >x; edit p", "[x] out of date: needs x", "a b"},
		{"a <p >x; b <x <q >x; edit q", "b needs the original x", "a b"},
		{"a <p >x; b <x <q >y -x; edit q", "[y] out of date: q has changed", "a b"},
		{"a <p >x; b ?x <q >x; edit p", "[x] may be out of date: needs x", "a b"},
		{"a <p >x; b ?x <q >x; edit q", "b needs the original x", "a b"},
		{"a <p >x; b ?x >x; b ?x >x; b ?x >x; edit p", "p has changed", "a b"},
		{"a <p >x; b ?x >x; a <p ?x >x", "a has run again", "b"},
		{"a <p >x; b ?x >x; c ?x <q >x; a <p ?x >x; b ?x >x; c ?x <q >x; edit q", "q has changed", "a b c"},
		{"a <p >x; b ?x >x; a <p >x; c <x >y", "[y] may be out of date: needs x", "b c"},
		{"b <x >x; a <p >x; b <x >x; edit p", "needs x", "a b"},
		{"a:1 >1.txt; sum <1.txt >s; a:2 >2.txt", "2.txt is new", ""},
		{"a:1 >o/1/n.txt; sum <o/1/n.txt >s; a:2 >o/2/n.txt", "o/2/n.txt is new", ""},
		{"a:1 >1.txt; sum <1.txt >s; b:2 >2.txt; a:2 >2.png", "[s] up to date", ""},
		{"a:1 >1.txt; plot:1 <1.txt >s; a:2 >2.txt; plot:2 <2.txt >t", "[s] up to date", ""},
		{"a <p >x >log; b >y >log; edit p", "[log y] up to date", "a"},
		{"a <p >x >y; b >x; c <x >z; edit p", "[x] up to date: but a will overwrite x", "a b c"},
		{"a <p >x >y; b >x; c <x >z; edit p", "[z] up to date", "a b c"},
		{"a <p >x >y; b <q >x; c <x >z; edit p; edit q", "[z] out of date: needs x", "a b c"},
		{"a:1 <a <p >x; test <a <p ?x >x >y; edit p; a:1 <a <p ?x >x; c <x >z", "[z] up to date", "test a:1 c"},
		{"a:1 <a <p >x; test <a <p ?x >x; edit p; a:1 <a <p ?x >x; c <x >z", "[z] up to date", ""},
		{"a:1 <a <p >x; test <a <p ?x >x; edit p", "[x] out of date: p has changed", "test"},
		{"test <a <p >x; a:1 <a <p ?x >x; edit p", "[x] out of date: p has changed", "a:1"},
	} {
		w := newWorld(t)
		w.do(c.events)
		r, lines := w.report()
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.line) || commands != c.commands {
			t.Errorf("%s\n%sand the commands %q; want %q and %q", c.events, lines, commands, c.line, c.commands)
		}
		if strings.Contains(c.events, "!detach") { // the next run delivers its file
			w.scripts["fit"] = append(w.scripts["fit"], ">chain")
		}
		if !strings.Contains(commands, "--attach") {
			w.wantUpdate(r, c.events)
		}
	}
}

// Any step can read any file, so these projects have cycles, and steps that ran in the wrong order.
func TestCommandsUpdateRandomProjects(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 60 {
		var events string
		for step := range 5 {
			other := (step + 1 + random.IntN(7)) % 8 // no command repairs a checkpoint
			events += fmt.Sprintf("s%d <f%d ?f%d >f%[1]d; ", step, other, random.IntN(8))
		}
		events += fmt.Sprintf("edit f%d; rm f%d", random.IntN(8), random.IntN(5))

		w := newWorld(t)
		w.do(events)
		r, _ := w.report()
		w.wantUpdate(r, events)
	}
}
