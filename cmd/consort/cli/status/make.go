package status

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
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
	if checked == nil { // a stored record can lack this list
		return true
	}
	out := earlier.Outputs[path]
	f, isReceived := checked[path]
	return isReceived && (f.SHA256 == out.SHA256 || f.SHA256 == out.Accepted.SHA256)
}

// inputsOf returns the files on which the results of a run depend. The caller must not change the map.
func (p *Project) inputsOf(s *history.Step) map[string]history.Input {
	t := p.byStep[s]
	if !s.IsMake() {
		return p.record.LoadInputs(s).Files
	}
	if t.done != s {
		return p.sourcesOf(s)
	}
	if t.vouched == nil {
		t.vouched = p.withKeptSources(t)
	}
	return t.vouched
}

// withKeptSources returns the inputs of the last run of make, and those of the earlier runs whose files it has kept.
func (p *Project) withKeptSources(t *task) map[string]history.Input {
	s := t.done
	own := p.record.LoadInputs(s)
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
