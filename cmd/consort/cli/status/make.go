package status

import (
	"context"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// make decides by itself which of its files are out of date. So a successful run stands for the earlier runs of the same
// command whose files it has left alone: it takes over these files, and the inputs of these runs.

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
	for _, earlier := range t.steps {
		isKept := func(path string) bool { return p.isKeptByMake(earlier, path) }
		if !slices.ContainsFunc(p.record.Current(earlier), isKept) {
			continue
		}
		for path, old := range p.record.LoadInputs(earlier).Files {
			f, isReceived := own.Checked[path]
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

	key := []string{s.Key()}
	maps.DeleteFunc(files, func(_ string, f history.Input) bool { return slices.Equal(f.Writers, key) })
	return files
}

// origin returns the run that answers for the bytes of an input, or nil.
func (p *Project) origin(reader *history.Step, path string, in history.Input) *history.Step {
	s := p.record.Origin(reader, path, in)
	if t := p.byStep[s]; t != nil && p.makerOf(path) == s && p.isKeptByMake(s, p.withoutLinks(path)) {
		return t.done
	}
	return s
}

// warnOfUnbuiltEdits names the sources that make has accepted although no run has read them since their edit.
func (p *Project) warnOfUnbuiltEdits(ctx context.Context, t *task) {
	if unbuilt := p.unbuiltEdits(ctx, t); unbuilt != nil {
		p.notef("%s has built nothing from your edit of %s, although an earlier run read the old content. Check the "+
			"prerequisites in the Makefile, touch the edited file, and run the command again. If the edit is harmless, run "+
			`"consort status --accept %s".`, title(t.done), p.some(unbuilt), p.shown(unbuilt[0]))
	}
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

// isBuiltAfter reports whether a later run of make, or of a command with the same outputs, may have read a file as it is.
func (p *Project) isBuiltAfter(ctx context.Context, earlier *history.Step, path string) bool {
	for s := range p.byStep {
		if !s.IsDelivered || !s.Started.After(earlier.Started) || !s.IsMake() && !sharesOutput(s, earlier) {
			continue
		}
		if f, isRead := p.record.LoadInputs(s).Files[path]; isRead && p.compare(ctx, path, f) == history.Same {
			return true
		}
	}
	return false
}

func sharesOutput(a, b *history.Step) bool {
	for path := range a.Outputs {
		if b.Outputs[path].SHA256 != "" {
			return true
		}
	}
	return false
}
