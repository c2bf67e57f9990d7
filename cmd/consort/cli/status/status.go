// Package status decides which outputs of a project are out of date, and which commands update them. It knows no
// program and no language. docs/users/status.md states the five rules, and these files apply them:
//
//  1. inputs.go: a job is up to date while the files that it has read are the same
//  2. files.go: a file has the state of the jobs that wrote its bytes, and passes it on
//  3. newdata.go: a new file next to a job's data is a doubt
//  4. doubt.go and dismiss.go: a doubt lasts until its cause is gone, or the user dismisses it
//  5. plan.go and commands.go: the recorded commands, in order
//
// tasks.go groups the jobs by command, server.go asks what only the server knows, and entries.go makes the table.
package status

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// State is the state of an Entry. The texts are also in the JSON output.
type State string

// The states.
const (
	UpToDate      State = "up to date"
	Outdated      State = "out of date"
	MaybeOutdated State = "may be out of date"
	Unknown       State = "unknown"
	Failed        State = "failed"
	Running       State = "running"
	NotDownloaded State = "not downloaded"
	Downloaded    State = "downloaded"
	Leftover      State = "left over"

	gone State = "gone" // the job was aborted or deleted, and is not shown
)

// IsSettled reports whether there is nothing to do.
func (s State) IsSettled() bool { return s == UpToDate || s == Downloaded || s == Leftover }

// Report is the JSON output of "consort status".
type Report struct {
	Project  string   `json:"project"`
	UpToDate bool     `json:"upToDate"` // all entries are settled
	Entries  []Entry  `json:"entries"`
	Commands []string `json:"commands"`
	Warnings []string `json:"warnings"`
	Hints    []string `json:"hints"` // advice, which changes no state
	HasJobs  bool     `json:"-"`     // also forgotten ones, and those without outputs
}

// Entry is a job or a sweep with those of its files that have one state.
type Entry struct {
	Files   []string  `json:"files"` // relative to the working directory
	MadeBy  string    `json:"madeBy"`
	ID      string    `json:"id"`
	Sweep   string    `json:"sweep,omitempty"`
	Started time.Time `json:"started"`
	State   State     `json:"state"`
	Reason  string    `json:"reason,omitempty"`
}

// Project answers one question: call Report, Accept, Ignore or HasOldSource, after Ask if the server's facts matter.
type Project struct {
	// SavedTable returns the name of the sweep whose table has some SHA-256, and when it was last saved. It may be nil.
	SavedTable func(sha256 string) (sweep string, saved time.Time)

	record     *history.Record
	top, here  string
	dismissals history.Dismissals
	printers   *history.Printers
	facts      Facts

	compare func(path string, was history.Content) history.Change
	content func(path string) history.Content

	steps     []*history.Step // that are not forgotten, the oldest first
	latestRun *history.Step   // in the project; may be nil
	tasks     []*task         // those of the report, in order
	byStep    map[*history.Step]*task

	judge    *judge
	causes   map[causeKey]*cause // all that the judge has found
	passages []passage           // likewise
	warnings []string

	resolved map[string]string                   // see withoutLinks
	files    map[string]*file                    // see fileAt
	inputs   map[*history.Step]map[string]string // see inputAt
	newData  newData
}

// New finds the commands of the project at top. here is the working directory. After ctx has ended, files look edited.
func New(ctx context.Context, record *history.Record, disk *history.Disk, top, here string) *Project {
	p := &Project{
		record: record, top: top, here: here, dismissals: record.Dismissals(), printers: record.Printers(),
		compare: func(path string, was history.Content) history.Change { return disk.Compare(ctx, path, was) },
		content: func(path string) history.Content { return disk.Content(ctx, path) },
		byStep:  map[*history.Step]*task{}, causes: map[causeKey]*cause{}, warnings: []string{},
		resolved: map[string]string{}, files: map[string]*file{}, inputs: map[*history.Step]map[string]string{},
	}
	p.dismissals.AddAll(record.ReleasedDismissals(top))
	p.judge = newJudge(p, newJudge(p, nil))
	p.tasks = inOrder(p.listedAmong(p.collectTasks()))
	return p
}

// Report compares the record with the disk.
func (p *Project) Report(shell Shell) *Report {
	r := &Report{Project: p.top, Entries: p.entries(), HasJobs: p.latestRun != nil}
	r.UpToDate = !slices.ContainsFunc(r.Entries, func(e Entry) bool { return !e.State.IsSettled() })

	p.plan()
	r.Commands = p.commands(shell)
	p.warn(shell)
	r.Warnings = p.warnings
	r.Hints = p.hints(shell)
	return r
}

// HasOldSource reports whether a result was made from a file that has changed since. The result is a path without links,
// or else the id of a job or sweep.
func (p *Project) HasOldSource(path, id string) bool {
	if path != "" {
		return slices.ContainsFunc(p.judge.file(path).causes, (*cause).isChange)
	}
	for _, s := range slices.Backward(p.steps) {
		if s.ID == id && s.Kind == history.Run {
			return slices.ContainsFunc(p.judge.job(s).causes, (*cause).isChange)
		}
	}
	return false
}

func (p *Project) withoutLinks(path string) string {
	if p.resolved[path] == "" {
		p.resolved[path] = delivery.WithoutLinks(path)
	}
	return p.resolved[path]
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func title(s *history.Step) string { return cmp.Or(s.Title, s.Line()) }

func (p *Project) shown(path string) string {
	relative, _ := filepath.Rel(p.here, path) // it can be on another drive
	return filepath.ToSlash(cmp.Or(relative, path))
}

func (p *Project) allShown(paths []string) []string {
	names := []string{}
	for _, path := range paths {
		names = append(names, p.shown(path))
	}
	return names
}

func (p *Project) some(paths []string) string { return project.Some(p.allShown(paths)) }

func (p *Project) warnf(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}
