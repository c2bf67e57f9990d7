package status

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/makefile"
)

// make decides by itself which of its files are out of date. So a successful run stands for the earlier runs of the same
// command whose files it has left alone: it takes over these files, and the inputs of these runs. It vouches for such a
// file only while the file exists. A failed run counts as a run of the command that has finished its build.

// commandKeys returns the Key of the command to which each step belongs. The oldest step comes first.
func commandKeys(steps []*history.Step) map[*history.Step]string {
	keys := map[*history.Step]string{}
	finishers := map[string]string{} // by BuildKey
	for _, s := range slices.Backward(steps) {
		keys[s] = s.Key()
		if !s.IsMake() || !s.IsDelivered || s.IsForgotten {
			continue
		}
		if s.HasFailed {
			keys[s] = cmp.Or(finishers[s.BuildKey()], keys[s])
		} else {
			finishers[s.BuildKey()] = keys[s]
		}
	}
	return keys
}

func buildingAll(s *history.Step) []string {
	if s.BuildsAll() {
		return s.Words
	}
	return slices.Insert(slices.Clone(s.Words), 1, "-B")
}

// isKeptByMake reports whether the last run of a command has received the output of an earlier run, and has left it alone.
func (p *Project) isKeptByMake(earlier *history.Step, path string) bool {
	done := p.byStep[earlier].done
	if done == nil || done.HasFailed || !earlier.Started.Before(done.Started) {
		return false
	}
	if _, isWritten := done.Outputs[path]; isWritten {
		return false
	}
	if !done.IsMake() {
		return p.hasCompiled(done, path)
	}

	if p.droppedTargets(earlier, done)[filepath.ToSlash(path)] && !IsBuildFile(path) {
		return false
	}

	checked := p.record.LoadInputs(done).Checked
	if checked == nil { // an older client has recorded the run
		return true
	}
	out := earlier.Outputs[path]
	f, isReceived := checked[path]
	return isReceived && (f.SHA256 == out.SHA256 || f.SHA256 == out.Accepted.SHA256)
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

// inputsOf returns the files on which the results of a run depend. The caller must not change the map.
func (p *Project) inputsOf(s *history.Step) map[string]history.Input {
	own := p.record.LoadInputs(s)
	t := p.byStep[s]
	if !s.IsMake() {
		return own.Files
	}
	if t.done != s {
		return p.sourcesOf(s)
	}

	files := map[string]history.Input{}
	unvouched := map[string]history.Input{}
	for _, earlier := range t.steps {
		isKept := func(path string) bool { return p.isKeptByMake(earlier, path) }
		if !slices.ContainsFunc(p.record.Current(earlier), isKept) {
			continue
		}
		lost := p.lostFiles(earlier)
		for path, old := range p.sourcesOf(earlier) {
			f, isReceived := own.Checked[path]
			if p.lacksEdit(earlier, lost, path) {
				unvouched[path] = old
			}
			switch {
			case own.Checked == nil:
				files[path] = old
			case isReceived:
				f.Access = max(old.Access, files[path].Access)
				files[path] = f
			}
		}
	}
	for path, f := range p.sourcesOf(s) {
		_, isOwn := own.Files[path]
		if _, isVouched := files[path]; isOwn || !isVouched {
			files[path] = f
		}
	}
	maps.Copy(files, unvouched)

	key := []string{s.Key()}
	maps.DeleteFunc(files, func(path string, f history.Input) bool {
		_, isRewritten := s.Outputs[p.withoutLinks(path)]
		return slices.Equal(f.Writers, key) || isRewritten && p.isOnlyOfMake(f)
	})
	return files
}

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

// lostFiles returns the files of a run that make has kept, that are gone, and whose content lives on: another command has
// read them, or they are objects, which a later run has linked.
func (p *Project) lostFiles(s *history.Step) (lost []string) {
	isGone := map[string]bool{}
	for _, path := range p.record.Current(s) {
		if !p.isKeptByMake(s, path) || exists(path) {
			continue
		}
		isGone[path] = true
		if slices.Contains(objectTypes, filepath.Ext(path)) {
			lost = append(lost, path)
		}
	}
	if len(isGone) == 0 {
		return nil
	}

	for _, reader := range p.byKey {
		if reader.done == nil || reader == p.byStep[s] {
			continue
		}
		for path, in := range p.record.LoadInputs(reader.done).Files {
			if in.Job != "" && isGone[p.withoutLinks(path)] {
				lost = append(lost, p.withoutLinks(path))
			}
		}
	}
	return lost
}

// origin returns the run that answers for the bytes of an input, or nil.
func (p *Project) origin(reader *history.Step, path string, in history.Input) *history.Step {
	s := p.record.Origin(reader, path, in)
	if t := p.byStep[s]; t != nil && p.makerOf(path) == s && p.isKeptByMake(s, p.withoutLinks(path)) {
		return t.done
	}
	return s
}
