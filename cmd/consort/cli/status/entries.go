package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
)

// entries makes the lines of the table, and adds the unsettled ones to task.doubted for the plan.
func (p *Project) entries() []Entry {
	isRead := p.intermediates()
	entries := []Entry{}
	for _, t := range p.tasks {
		entries = append(entries, p.entriesOf(t, isRead)...)
		p.dropOvertaken(t)
		for _, s := range t.pending {
			what := "job " + s.ID
			if s.Sweep != "" {
				what = "sweep " + s.Sweep
			}
			entries = append(entries, p.entry(s, nil, p.facts.progressOf(s), what))
		}
	}
	for _, path := range p.tables() {
		entries = append(entries, p.tableEntry(path))
	}
	return entries
}

// intermediates returns the outputs that a job has certainly read. The user may delete them.
func (p *Project) intermediates() map[string]bool {
	isRead := map[string]bool{}
	for _, t := range p.tasks {
		for _, s := range p.runsWithFiles(t) {
			for _, in := range p.inputsOf(s) {
				isRead[in.path] = isRead[in.path] || in.isCertain() && !in.isRewritten
			}
		}
	}
	return isRead
}

// group has the files of one line.
type group struct {
	writer *history.Step
	state  State
	reason string // or one of the plurals
}

func (p *Project) entriesOf(t *task, isRead map[string]bool) (entries []Entry) {
	var groups []group
	files := map[group][]string{}
	first := map[group]string{} // the reason of its first file
	for _, path := range t.files {
		f := p.fileAt(path)
		v := p.verdictOfOutput(path, isRead[path])
		if f.isMissing && (v.isClean() || p.isIgnored(path, history.Absent)) {
			continue
		}
		if f.isEdited && v.isClean() && p.isKept(f) { // the file is the user's own again
			continue
		}
		if !v.isClean() {
			t.doubted = append(t.doubted, doubtedFile{path, v})
		}

		g := p.groupOf(path, v)
		if files[g] == nil {
			groups = append(groups, g)
			first[g] = cmp.Or(v.reason, g.reason)
		}
		files[g] = append(files[g], path)
	}

	slices.SortStableFunc(groups, func(a, b group) int { return b.writer.Started.Compare(a.writer.Started) })
	for _, g := range groups {
		reason := first[g]
		if n := len(files[g]); n > 1 && slices.Contains(plurals, g.reason) {
			reason = fmt.Sprint(n, " ", g.reason)
		}
		entries = append(entries, p.entry(g.writer, files[g], g.state, reason))
	}
	return append(entries, p.entriesWithoutFiles(t, len(entries) > 0)...)
}

// verdictOfOutput adds to a file's verdict what concerns only its own line.
func (p *Project) verdictOfOutput(path string, isRead bool) verdict {
	f := p.fileAt(path)
	v := p.judge.file(path)
	job := p.judge.job(f.made.Step)
	if i, isChanged := job.rewritten[path]; isChanged && !p.isKept(f) {
		v = job.parts[i].with(v)
	}
	if f.isMissing && !isRead {
		v = v.with(p.doubtFile(Outdated, causeKey{history.Absent, path, f.made.SHA256}, "is missing"))
	}
	return v
}

const (
	areMissing   = "outputs are missing"
	areEdited    = "outputs were edited"
	areRetracted = "outputs are retracted"
)

var plurals = []string{areMissing, areEdited, areRetracted}

func (p *Project) groupOf(path string, v verdict) group {
	f := p.fileAt(path)
	g := group{f.made.Step, v.state, v.reason}
	switch {
	case v.isClean() && f.made.Step.Kind == history.Download:
		g.state = Downloaded
	case v.isClean() && p.isLeftover(f):
		g.state = Leftover
		g.reason = "not written by the last run"
	case v.isClean():
		g.state = UpToDate
	case v.root.path != path || v.reason != v.root.text:
	case v.root.kind == history.Absent || v.root.kind == history.Lost:
		g.reason = areMissing
	case v.root.kind == retracted:
		g.reason = areRetracted
	default:
		g.reason = areEdited
	}
	return g
}

// entriesWithoutFiles returns the line of a job whose outputs are at a site, or whose version of a file is not here.
func (p *Project) entriesWithoutFiles(t *task, hasLine bool) []Entry {
	if t.done == nil || t.done.AtSite == "" && !t.isUndone && !t.isWithheld {
		return nil
	}
	v := p.judge.job(t.done).verdict
	if !v.isClean() {
		t.doubted = append(t.doubted, doubtedFile{verdict: v})
	}

	e := p.entry(t.done, nil, cmp.Or(v.state, UpToDate), v.reason)
	switch {
	case t.done.AtSite != "":
		e.Files = []string{t.done.AtSite}
	case v.isClean(), hasLine && len(t.doubted) > 1:
		return nil
	}
	return []Entry{e}
}

// tables returns the files of the project that collect what jobs have printed, and that are no outputs.
func (p *Project) tables() []string {
	paths := map[string]bool{}
	for _, s := range p.steps {
		if path := s.PrintedFile(); s.Printed.IsTable && history.IsWithin(path, p.top) {
			paths[path] = true
		}
	}
	maps.DeleteFunc(paths, func(path string, _ bool) bool {
		f := p.fileAt(path)
		return f.made.Step != nil || f.printers == nil
	})
	return slices.Sorted(maps.Keys(paths))
}

func (p *Project) tableEntry(path string) Entry {
	printers := p.fileAt(path).printers
	v := p.judge.file(path)
	if v.isClean() {
		return p.entry(printers[len(printers)-1], []string{path}, UpToDate, "")
	}
	isCause := func(s *history.Step) bool { return p.judge.job(s).root == v.root }
	return p.entry(printers[max(0, slices.IndexFunc(printers, isCause))], []string{path}, v.state, v.reason)
}

func (p *Project) entry(s *history.Step, paths []string, state State, reason string) Entry {
	return Entry{
		Files: p.allShown(paths), MadeBy: title(s), ID: s.ID, Sweep: s.Sweep, Started: s.Started.UTC(), State: state, Reason: reason,
	}
}

// dropOvertaken removes the pending runs that are gone, that "results get" has fetched, or that a later run has replaced.
func (p *Project) dropOvertaken(t *task) {
	t.pending = slices.DeleteFunc(t.pending, func(s *history.Step) bool {
		isDownload := func(other *history.Step) bool {
			return other.Kind == history.Download && other.ID == s.ID && other.Started.After(s.Started)
		}
		state := p.facts.progressOf(s)
		return state == gone || state != Running && (t.hasOvertaken(s) || slices.ContainsFunc(p.steps, isDownload))
	})
}

func (t *task) hasOvertaken(s *history.Step) bool {
	return t.done != nil && s.Started.Before(t.done.Started)
}
