package status

import (
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/makefile"
)

// This file is about the several targets of one makefile.

// sourcesOf returns the inputs of a run of make, without the files of other runs of make that it has written again.
// The targets of one makefile often share a file of flags, or a library. If the run has only updated such a file, it
// takes over the sources of the earlier run that it has not read itself. The caller must not change the map.
func (p *Project) sourcesOf(s *history.Step) map[string]history.Input {
	if known := p.sources[s]; known != nil {
		return known
	}
	files := map[string]history.Input{}
	p.sources[s] = files

	var updated []*history.Step
	for path, in := range p.record.LoadInputs(s).Files {
		out, isRewritten := s.Outputs[p.withoutLinks(path)]
		if !isRewritten || !p.isOnlyOfMake(in) {
			files[path] = in
			continue
		}
		earlier := p.record.Origin(s, path, in)
		if out.SHA256 != "" && earlier != nil && p.byStep[earlier] != nil {
			updated = append(updated, earlier)
		}
	}

	slices.SortFunc(updated, func(a, b *history.Step) int { return b.Started.Compare(a.Started) })
	for _, earlier := range slices.Compact(updated) {
		for path, old := range p.sourcesOf(earlier) {
			_, isRewritten := s.Outputs[p.withoutLinks(path)]
			if _, isRead := files[path]; !isRead && !isRewritten && old.Job == "" && exists(path) {
				files[path] = p.lastReadByMake(earlier, path, old)
			}
		}
	}
	return files
}

// lastReadByMake returns the version of a source that the last successful make in a run's directory has read, or old.
func (p *Project) lastReadByMake(since *history.Step, path string, old history.Input) history.Input {
	for _, s := range p.makes {
		if s.Dir != since.Dir || s.HasFailed || !s.Started.After(since.Started) {
			continue
		}
		if f, isRead := p.record.LoadInputs(s).Files[path]; isRead {
			old = f
		}
	}
	return old
}

// isOnlyOfMake reports whether runs of make, and no other commands, have written an input.
func (p *Project) isOnlyOfMake(in history.Input) bool {
	isOther := func(key string) bool { return p.byKey[key] != nil && !p.byKey[key].last().IsMake() }
	return in.Writers != nil && !slices.ContainsFunc(in.Writers, isOther)
}

// droppedTargets returns the files that the goals of a command needed in an earlier run, and no longer need. make has
// not looked at them.
func (p *Project) droppedTargets(earlier, done *history.Step) map[string]bool {
	if dropped, isKnown := p.dropped[earlier]; isKnown {
		return dropped
	}
	needs := func(s *history.Step) map[string]bool {
		files := makefile.Files{Texts: p.makefilesOf(s), Known: map[string]bool{}}
		for path := range p.record.LoadInputs(earlier).Files {
			files.Known[filepath.ToSlash(path)] = true
		}
		for path := range earlier.Outputs {
			files.Known[filepath.ToSlash(path)] = true
			files.Built = append(files.Built, filepath.ToSlash(path))
		}
		return files.NeededByGoals(filepath.ToSlash(s.Dir), s.Words[1:])
	}

	var dropped map[string]bool
	if !maps.Equal(p.makefilesOf(earlier), p.makefilesOf(done)) {
		if now := needs(done); now != nil {
			dropped = needs(earlier)
			maps.DeleteFunc(dropped, func(file string, _ bool) bool { return now[file] })
		}
	}
	p.dropped[earlier] = dropped
	return dropped
}
