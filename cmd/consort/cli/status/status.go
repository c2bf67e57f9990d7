// Package status decides which outputs of a project are out of date, and which commands update them.
//
//   - graph.go: the commands in the client's record, and what each needs
//   - server.go: what only the server knows; judge.go: the states
//   - changes.go: accepted edits and deleted intermediate files; make.go: the files that make has left alone
//   - targets.go: files that several targets of make share, and targets that were dropped
//   - unbuilt.go: edits that these files lack; rebuilt.go: programs that differ although their sources do not
//   - edits.go: outputs that the user has edited; deleted.go: outputs that the user has deleted
//   - rewrites.go: updates in place; newdata.go: files that have appeared; rows.go: rows that a sweep keeps
//   - lineage.go: files from other runs than the last run of their command
//   - appended.go: files to which runs only append; spared.go: the files of a make that an edit does not concern
//   - series.go: numbered files that a shorter run has left over; models.go: the files of an earlier model
//   - printed.go: files that hold what jobs have printed, and are no outputs
//   - blind.go: the files that a job may have read, and that no other rule compares
//   - onlynode.go: edits of files that only the job's node is known not to have read
//   - failures.go: commands that may fail again
//   - commands.go: the lines to paste, which have no text from a server except valid ids
package status

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/fortran"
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
	Hints    []string `json:"hints"` // guesses, which change no state
	HasJobs  bool     `json:"-"`     // also forgotten ones, and those without outputs
}

// Entry is a job or a sweep with its files.
type Entry struct {
	Files   []string  `json:"files"` // relative to the working directory
	MadeBy  string    `json:"madeBy"`
	ID      string    `json:"id"`
	Sweep   string    `json:"sweep,omitempty"`
	Started time.Time `json:"started"`
	State   State     `json:"state"`
	Reason  string    `json:"reason,omitempty"`
}

// Project makes one Report.
type Project struct {
	record    *history.Record
	steps     []*history.Step // of the record, the oldest first
	top, here string
	disk      *history.Disk
	facts     Facts

	tasks     []*task // those of the report, in order
	byKey     map[string]*task
	byStep    map[*history.Step]*task
	makes     []*history.Step // the runs of make, the oldest first
	printers  *history.Printers
	downloads map[string]time.Time // by job or sweep

	resolved   map[string]string                          // see withoutLinks
	listed     map[string]map[string][]string             // history.Families by directory
	appeared   map[string][]string                        // see newOwnFiles
	includes   map[string][]string                        // see includesIn
	modules    map[string]fortran.Modules                 // see modulesIn
	restarted  map[*history.Step]map[string]*history.Step // see restarterOf
	continued  map[*history.Step]map[string]*history.Step // see continuedRun
	sources    map[*history.Step]map[string]history.Input // see sourcesOf
	dropped    map[*history.Step]map[string]bool          // see droppedTargets
	parameters map[*history.Step]string                   // see parametersOf
	oldPrints  map[string]*oldPrint                       // see oldPrintIn
	changed    map[*history.Step]string                   // see changedSource

	isIntermediate map[string]bool   // by path without links; also what "make clean" has removed
	stale          map[string]string // the files that a new run would use again, with the reasons
	staleSources   map[string]bool   // whose edits these files lack
	isPrinted      map[string]bool   // see history.Step.PrintedTo
	isEdited       map[string]bool   // outputs
	isExplained    map[string]bool   // the obstacles that a row or a warning names
	warnings       []string

	isOverlooking bool // see OverlookDeleted
	overlooked    []string
}

// New finds the commands of the project at top. here is the working directory.
func New(record *history.Record, top, here string) *Project {
	latest := latestRun(record, top)
	record, cleaned := record.WithoutCleaning()
	p := &Project{
		record: record, steps: record.Steps(), top: top, here: here, warnings: []string{},
		byKey: map[string]*task{}, byStep: map[*history.Step]*task{}, downloads: map[string]time.Time{},
		resolved: map[string]string{}, listed: map[string]map[string][]string{},
		changed: map[*history.Step]string{}, stale: map[string]string{}, appeared: map[string][]string{},
		isIntermediate: cleaned, staleSources: map[string]bool{}, isPrinted: map[string]bool{},
		isExplained: map[string]bool{}, isEdited: map[string]bool{}, includes: map[string][]string{},
		modules: map[string]fortran.Modules{}, printers: record.Printers(), oldPrints: map[string]*oldPrint{},
		sources:    map[*history.Step]map[string]history.Input{},
		dropped:    map[*history.Step]map[string]bool{},
		parameters: map[*history.Step]string{},
		restarted:  map[*history.Step]map[string]*history.Step{},
		continued:  map[*history.Step]map[string]*history.Step{},
	}
	all := p.collectTasks(latest)
	for _, t := range all {
		if p.belongs(t) {
			p.activate(t)
		}
		if s := t.last(); s.Kind == history.Download {
			p.downloads[s.ID] = s.Started
		}
	}

	p.tasks = slices.DeleteFunc(all, func(t *task) bool { return !t.isActive })
	p.orderWriters()
	p.orderReaders()
	p.breakCycles()
	p.findIntermediates()
	p.tasks = inOrder(p.tasks)
	return p
}

// Report compares the record with the disk.
func (p *Project) Report(ctx context.Context, disk *history.Disk, facts Facts, shell Shell) *Report {
	p.disk = disk
	p.facts = facts
	p.findOverlooked(ctx)
	p.dropAbandoned()
	for _, t := range p.tasks {
		p.judge(ctx, t)
	}
	p.propagate()
	p.warnOfStaleFiles()

	r := &Report{Project: p.top, Entries: []Entry{}, Commands: p.commands(shell), Hints: p.hints(shell)}
	r.HasJobs = latestRun(p.record, p.top) != nil
	for _, t := range p.tasks {
		p.inheritAssumptions(t)
		r.Entries = append(r.Entries, p.entriesOf(t)...)
		p.warnOfRepeats(t)
		p.warnOfStages(t)
	}
	r.Entries = append(r.Entries, p.printedEntries(ctx)...)
	r.UpToDate = !slices.ContainsFunc(r.Entries, func(e Entry) bool { return !e.State.IsSettled() })
	r.Warnings = append(p.warnings, p.unbuiltWarnings(ctx, p.tasks)...)
	r.Hints = append(r.Hints, p.mentionHints(shell)...)
	r.Hints = append(r.Hints, p.deletionHints(shell)...)
	r.Hints = append(r.Hints, p.failureHints()...)
	r.Hints = append(r.Hints, p.modelHints()...)
	r.Hints = append(r.Hints, p.droppedHints()...)
	r.Hints = append(r.Hints, p.onlyNodeHints(ctx, shell)...)
	return r
}

func (p *Project) entriesOf(t *task) (entries []Entry) {
	switch {
	case t.isIntact:
		entries = p.lackingEntries(t)
	case t.done != nil:
		e := p.entry(t.done, without(p.shownFiles(t), slices.Concat(t.oldLinesApart(), t.sparedApart())), t.state, t.reason)
		if t.state == UpToDate {
			e.Reason = cmp.Or(e.Reason, t.assumption, t.note)
		}
		if t.done.AtSite != "" {
			e.Files = append(e.Files, t.done.AtSite)
		}
		if len(e.Files) > 0 || t.mustRun && !t.state.IsSettled() {
			entries = append(entries, e)
		}
		if spared := t.sparedApart(); len(spared) > 0 {
			entries = append(entries, p.entry(t.done, spared, UpToDate, ""))
		}
	}
	if old := t.oldLinesApart(); len(old) > 0 {
		entries = append(entries, p.entry(t.done, old, MaybeOutdated, t.withOldLines[old[0]]))
	}

	var stale, left []string
	for _, path := range t.leftover {
		if p.stale[path] != "" {
			stale = append(stale, path)
		} else if exists(path) {
			left = append(left, path)
		}
	}
	if len(stale) > 0 {
		entries = append(entries, p.entry(p.makerOf(stale[0]), stale, MaybeOutdated, p.stale[stale[0]]))
	}
	if left != nil {
		entries = append(entries, p.entry(p.makerOf(left[0]), left, Leftover, "not written by the last run"))
	}

	for _, s := range t.pending {
		what := "job " + s.ID
		if s.Sweep != "" {
			what = "sweep " + s.Sweep
		}
		entries = append(entries, p.entry(s, nil, p.facts.progressOf(s), what))
	}
	return entries
}

// lackingEntries keeps the deleted and edited outputs of a task apart from its correct ones.
func (p *Project) lackingEntries(t *task) []Entry {
	lacked := slices.Compact(slices.Sorted(slices.Values(t.lacked)))
	reason := t.reason
	if len(lacked) > 1 && slices.Equal(lacked, p.deletedOutputs(t)) {
		reason = fmt.Sprintf("%d outputs are missing", len(lacked))
	}
	if len(lacked) > 1 && len(lacked) == len(t.edited) {
		reason = fmt.Sprintf("%d outputs were edited", len(lacked))
	}
	entries := []Entry{p.entry(t.done, lacked, t.state, reason)}

	others := slices.DeleteFunc(without(t.files, t.oldLinesApart()), func(path string) bool {
		_, isLacked := slices.BinarySearch(lacked, path)
		return isLacked || !exists(path)
	})
	if len(others) > 0 {
		entries = append(entries, p.entry(t.done, others, UpToDate, t.assumption))
	}
	return entries
}

func without(paths, others []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return slices.Contains(others, path) })
}

func (p *Project) entry(s *history.Step, paths []string, state State, reason string) Entry {
	e := Entry{Files: []string{}, MadeBy: title(s), ID: s.ID, Sweep: s.Sweep, Started: s.Started.UTC(), State: state, Reason: reason}
	for _, path := range paths {
		e.Files = append(e.Files, p.shown(path))
	}
	return e
}

// Steps returns all runs of the commands that have a job, a sweep's name, or files at or below a path without links.
func (p *Project) Steps(name, path string) (steps []*history.Step) {
	for _, t := range p.tasks {
		isNamed := slices.ContainsFunc(t.steps, func(s *history.Step) bool { return s.ID == name || s.Sweep == name })
		hasFile := slices.ContainsFunc(slices.Concat(t.files, t.leftover), func(f string) bool { return history.IsWithin(f, path) })
		if name != "" && (isNamed || hasFile) {
			steps = append(steps, t.steps...)
		}
	}
	return steps
}

func title(s *history.Step) string { return cmp.Or(s.Title, s.Line()) }

func (p *Project) shown(path string) string {
	relative, _ := filepath.Rel(p.here, path) // it can be on another drive
	return filepath.ToSlash(cmp.Or(relative, path))
}

func (p *Project) some(paths []string) string {
	var names []string
	for _, path := range paths {
		names = append(names, p.shown(path))
	}
	return project.Some(names)
}

func (p *Project) nameOf(n need) string {
	if n.reference != "" {
		return "the results of " + title(n.last())
	}
	return p.shown(n.path)
}

func (p *Project) notef(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}
