package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
	"consort/shared/shellword"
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
	if slices.Contains(s.Words, "-B") {
		return s.Words
	}
	return slices.Insert(slices.Clone(s.Words), 1, "-B")
}

// isKeptByMake reports whether the last run of a command has received the output of an earlier run, and has left it alone.
func (p *Project) isKeptByMake(earlier *history.Step, path string) bool {
	done := p.byStep[earlier].done
	if done == nil || !done.IsMake() || done.HasFailed || !earlier.Started.Before(done.Started) {
		return false
	}
	if _, isWritten := done.Outputs[path]; isWritten {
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

// inputsOf returns the files on which the results of a run depend. The caller must not change the map.
func (p *Project) inputsOf(s *history.Step) map[string]history.Input {
	own := p.record.LoadInputs(s)
	t := p.byStep[s]
	if !s.IsMake() || t.done != s {
		return own.Files
	}

	files := map[string]history.Input{}
	unvouched := map[string]history.Input{}
	for _, earlier := range t.steps {
		isKept := func(path string) bool { return p.isKeptByMake(earlier, path) }
		if !slices.ContainsFunc(p.record.Current(earlier), isKept) {
			continue
		}
		isLost := p.hasLostFile(earlier)
		for path, old := range p.record.LoadInputs(earlier).Files {
			f, isReceived := own.Checked[path]
			if isLost && isReceived && f.SHA256 != old.SHA256 && !p.isRebuiltFrom(earlier, path, f) {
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
	maps.Copy(files, own.Files)
	maps.Copy(files, unvouched)

	key := []string{s.Key()}
	maps.DeleteFunc(files, func(_ string, f history.Input) bool { return slices.Equal(f.Writers, key) })
	return files
}

// hasLostFile reports whether a file of a run is gone, which make has kept and another command has read.
func (p *Project) hasLostFile(s *history.Step) bool {
	isLost := map[string]bool{}
	for _, path := range p.record.Current(s) {
		if p.isKeptByMake(s, path) && !exists(path) {
			isLost[path] = true
		}
	}
	if len(isLost) == 0 {
		return false
	}

	for _, reader := range p.byKey {
		if reader.done == nil || reader == p.byStep[s] {
			continue
		}
		for path, in := range p.record.LoadInputs(reader.done).Files {
			if in.Job != "" && isLost[p.withoutLinks(path)] {
				return true
			}
		}
	}
	return false
}

// isRebuiltFrom reports whether a later run has continued a build, and has written files from a version of an input.
func (p *Project) isRebuiltFrom(earlier *history.Step, path string, version history.Input) bool {
	return slices.ContainsFunc(p.laterBuilds(earlier), func(s *history.Step) bool {
		f, isRead := p.record.LoadInputs(s).Files[path]
		return isRead && len(s.Outputs) > 0 && f.Allows(version)
	})
}

// origin returns the run that answers for the bytes of an input, or nil.
func (p *Project) origin(reader *history.Step, path string, in history.Input) *history.Step {
	s := p.record.Origin(reader, path, in)
	if t := p.byStep[s]; t != nil && p.makerOf(path) == s && p.isKeptByMake(s, p.withoutLinks(path)) {
		return t.done
	}
	return s
}

// unbuiltWarnings names the sources that make has accepted although no run has read them since their edit.
func (p *Project) unbuiltWarnings(ctx context.Context, tasks []*task) (warnings []string) {
	for _, t := range tasks {
		unbuilt := p.unbuiltEdits(ctx, t)
		if unbuilt == nil {
			continue
		}
		forced := shellword.Join(buildingAll(t.done))
		warnings = append(warnings, fmt.Sprintf("%s has built nothing from your edit of %s, although an earlier run read the "+
			`old content. Run the command again as "%s", and check the prerequisites in the Makefile. If the edit is `+
			`harmless, run "consort status --accept %s".`, title(t.done), p.some(unbuilt), forced, p.shown(unbuilt[0])))
	}
	return warnings
}

func (p *Project) unbuiltEdits(ctx context.Context, t *task) (unbuilt []string) {
	if t.done == nil || !t.done.IsMake() {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(t.steps), func(s *history.Step) bool { return !p.isKeptAsBuilt(s) })

	for _, in := range t.inputs {
		lacksEdit := func(s *history.Step) bool {
			old := p.record.LoadInputs(s).Files[in.path]
			return old.Access == script.Read && p.compare(ctx, in.path, old) == history.Edited && !p.isBuiltAfter(ctx, s, in.path)
		}
		if p.compare(ctx, in.path, in.Input) == history.Same && slices.ContainsFunc(kept, lacksEdit) {
			unbuilt = append(unbuilt, in.path)
		}
	}
	return unbuilt
}

// isKeptAsBuilt reports whether make has kept files of a run, and none of them was built again without Consort.
func (p *Project) isKeptAsBuilt(s *history.Step) bool {
	present := slices.DeleteFunc(p.record.Current(s), func(path string) bool { return !exists(path) })
	return len(present) > 0 && !slices.ContainsFunc(present, func(path string) bool { return !p.isKeptByMake(s, path) })
}

// isBuiltAfter reports whether a later run of a build may have read a file as it is.
func (p *Project) isBuiltAfter(ctx context.Context, earlier *history.Step, path string) bool {
	return slices.ContainsFunc(p.laterBuilds(earlier), func(s *history.Step) bool {
		f, isRead := p.record.LoadInputs(s).Files[path]
		return isRead && p.compare(ctx, path, f) == history.Same
	})
}

// laterBuilds returns the runs that have continued a run of make. Building another target from the same sources does not.
func (p *Project) laterBuilds(earlier *history.Step) (steps []*history.Step) {
	for s, t := range p.byStep {
		if !s.IsDelivered || !s.Started.After(earlier.Started) {
			continue
		}
		mayHaveFinished := earlier.HasFailed && s.IsMake()
		if t == p.byStep[earlier] || mayHaveFinished || sharesOutput(s, earlier) {
			steps = append(steps, s)
		}
	}
	return steps
}

func sharesOutput(a, b *history.Step) bool {
	for path := range a.Outputs {
		if b.Outputs[path].SHA256 != "" {
			return true
		}
	}
	return false
}
