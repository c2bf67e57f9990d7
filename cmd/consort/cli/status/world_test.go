package status

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/shellword"
)

// tree has the files of a project, by name.
type tree struct {
	content map[string]string
	written map[string]int // the time of each file
	clock   int
}

func newTree() *tree { return &tree{content: map[string]string{}, written: map[string]int{}} }

func (t *tree) set(name, content string) {
	t.clock++
	t.content[name] = content
	t.written[name] = t.clock
}

func (t *tree) has(name string) bool {
	_, found := t.content[name]
	return found
}

// job works on a tree, and notes what a watcher would see.
type job struct {
	*tree
	access    map[string]script.Access
	isTouched map[string]bool
	hasFailed bool
}

func newJob(t *tree) *job {
	return &job{tree: t, access: map[string]script.Access{}, isTouched: map[string]bool{}}
}

func (j *job) read(names ...string) (text string) {
	for _, name := range names {
		j.hasFailed = j.hasFailed || !j.has(name)
		if !j.isTouched[name] {
			j.access[name] = script.Read
		}
		text += name + "=" + j.content[name] + ";"
	}
	return text
}

func (j *job) glob(pattern string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(j.content)), func(name string) bool {
		matches, _ := filepath.Match(pattern, name)
		return !matches
	})
}

func (j *job) write(name, content string) {
	if !j.hasFailed {
		j.set(name, content)
		j.isTouched[name] = true
	}
}

func (j *job) remove(name string) {
	if j.has(name) {
		j.read(name) // as sites report it
		delete(j.content, name)
		j.isTouched[name] = true
	}
}

// site says what a site can observe.
type site string

const (
	withWatcher    site = "with a watcher"
	withoutWatcher site = "without a watcher" // it cannot tell whether a file that was overwritten has been read
	blind          site = "blind"
)

// world is a directory with a record, in which jobs run as with "consort run".
type world struct {
	*testing.T
	*tree
	dir    string
	record *history.Record
	site   site
	facts  Facts

	commands map[string]func(*job) // by their lines
}

func newWorld(t *testing.T) *world {
	return &world{
		T: t, tree: newTree(), dir: delivery.WithoutLinks(t.TempDir()), record: history.New(), site: withWatcher,
		commands: map[string]func(*job){},
	}
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

// store makes the disk agree with the tree.
func (w *world) store(name string) {
	_ = os.Remove(w.path(name))
	if !w.has(name) {
		return
	}
	_ = os.MkdirAll(filepath.Dir(w.path(name)), 0o700) // or the write fails
	if err := os.WriteFile(w.path(name), []byte(w.content[name]), 0o600); err != nil {
		w.Fatal(err)
	}
}

func (w *world) put(name, content string) {
	w.set(name, content)
	w.store(name)
}

func (w *world) edit(name string) { w.put(name, fmt.Sprint("version ", w.clock)) }

func (w *world) remove(name string) {
	delete(w.content, name)
	w.store(name)
}

func (w *world) contentOf(name string) history.Content {
	info, err := os.Stat(w.path(name))
	if err != nil {
		w.Fatal(err)
	}
	return history.ContentOf(info, filelist.Hash([]byte(w.content[name])))
}

// submit returns the step of a command line such as "model.sh >a.dat", with all files as its inputs.
func (w *world) submit(line string) *history.Step {
	w.clock++
	command, stdout, _ := strings.Cut(line, " >")
	s := w.record.NewStep(w.dir, w.dir, time.Now())
	s.ID = fmt.Sprint("j", w.clock)
	s.Words = strings.Fields(command)
	s.Stdout = stdout
	s.Inputs = &history.Inputs{Files: map[string]history.Input{}, Present: map[string]history.List{}, IsWhole: true}
	if w.has(s.Words[0]) {
		s.Main = w.path(s.Words[0])
	}
	if stdout != "" {
		w.remove(stdout)
	}

	for name := range w.content {
		path := w.path(name)
		in := history.Input{Content: w.contentOf(name), IsData: filepath.Ext(name) != ".sh" && name != "Makefile"}
		if makers := w.record.Makers(w.dir, path, in.Content); len(makers) == 1 {
			in.Job = makers[0].Job
		}
		s.Inputs.Files[path] = in
		if family := history.Family(path); s.Inputs.Present[family].Names == nil {
			s.Inputs.Present[family] = history.List{Names: history.Families(filepath.Dir(path))[family]}
		}
	}
	w.record.Relate(s, nil)
	return s
}

func (w *world) run(line string) *history.Step {
	s := w.submit(line)
	j := newJob(w.tree)
	if s.Main != "" {
		j.read(s.Words[0])
	}
	w.commands[line](j)

	for path, in := range s.Inputs.Files {
		name, _ := filepath.Rel(w.dir, path)
		in.Access = j.access[name]
		switch {
		case path == s.Main:
		case w.site == blind, w.site == withoutWatcher && j.isTouched[name] && in.Access == script.NotRead:
			in.Access = script.MaybeRead
		}
		s.Inputs.Files[path] = in
	}
	if w.site == blind {
		s.Inputs.Unobserved = "noatime"
	}

	for name := range j.isTouched {
		w.store(name)
		out := history.Output{Job: s.ID}
		if w.has(name) {
			out.Content = w.contentOf(name)
		}
		s.Add(w.path(name), out)
	}
	s.HasFailed = j.hasFailed
	s.Finish()
	s.DisownRestored()
	w.record.Add(s)
	return s
}

func (w *world) project() *Project {
	p := New(w.Context(), w.record, history.NewDisk(hashindex.Open("", "")), w.dir, w.dir)
	p.facts = w.facts
	return p
}

func (w *world) report() (r *Report, lines string) {
	r = w.project().Report(Shell{Quote: shellword.Quote})
	for _, e := range r.Entries {
		lines += fmt.Sprintf("%v %s: %s\n", e.Files, e.State, e.Reason)
	}
	return r, lines + strings.Join(slices.Concat(r.Warnings, r.Hints), "\n")
}

// follow does what a report advises: it moves the stale files away, or else runs the commands.
func (w *world) follow(r *Report) (done []string) {
	for _, warning := range r.Warnings {
		_, names, _ := strings.Cut(warning, "use them again: ")
		names, _, _ = strings.Cut(names, ". Move them")
		for name := range strings.FieldsSeq(strings.ReplaceAll(names, ",", "")) {
			if w.has(name) {
				w.remove(name)
				done = append(done, "rm "+name)
			}
		}
	}
	if done != nil {
		return done
	}

	for _, command := range r.Commands {
		line := strings.TrimPrefix(command, "consort run ")
		done = append(done, line)
		if w.run(line).HasFailed {
			break
		}
	}
	return done
}
