package status

import (
	"context"
	"maps"
	"os"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// The edit of an output concerns only that file, and says nothing against the readers of the command's other outputs. Once
// the user has accepted the edit, or a job has read it, the file is the user's own input.

// judgeEdit gets an output that differs from what its job has written.
func (p *Project) judgeEdit(ctx context.Context, t *task, made history.Product) (isOwn bool) {
	p.isEdited[made.Path] = true
	isAccepted := made.Accepted.SHA256 != "" && p.disk.Compare(ctx, made.Path, made.Accepted) == history.Same
	if in, isInput := p.asInput(t, made); isInput && !isAccepted {
		state := MaybeOutdated
		if in.Access == script.Read {
			state = Outdated
		}
		t.outdate(state, p.shown(made.Path)+" has changed")
		t.continues = append(t.continues, made.Path)
		return true
	}
	if isAccepted || p.hasReadEdit(t, made) {
		return true
	}

	t.lack(made.Path, p.shown(made.Path)+" was edited")
	t.edited = append(t.edited, made.Path)
	t.mustForce = true
	return false
}

// asInput returns an output as the task has received it, if the other outputs depend on that content. A scan that edits
// its parameter file is an example.
func (p *Project) asInput(t *task, made history.Product) (history.Input, bool) {
	in, isReceived := p.inputsOf(t.done)[made.Path]
	if !isReceived || in.Access == script.Read {
		return in, isReceived
	}
	isRestored := in.SHA256 == made.SHA256
	return in, isRestored && !t.isBlind() && !t.done.Inputs.OnlyNode
}

// judgeLaterEdits looks for a hand edit of a file that a task has read and rewritten, and that later runs have rewritten too.
func (p *Project) judgeLaterEdits(t *task) {
	for _, in := range t.usedUp {
		if in.Access != script.Read || !t.hasWritten(p.withoutLinks(in.path)) {
			continue
		}
		isKnown := map[string]bool{} // the user may only have restored an earlier version
		for _, s := range p.steps {
			own, isInput := p.record.LoadInputs(s).Files[in.path]
			if !isInput || own.Job != "" || s.Outputs[p.withoutLinks(in.path)].SHA256 == "" {
				continue
			}
			if !s.Started.After(t.done.Started) {
				isKnown[own.SHA256] = true
			} else if !isKnown[own.SHA256] && in.Accepted.Modified < own.Modified {
				t.outdate(Outdated, p.shown(in.path)+" has changed")
			}
		}
	}
}

// hasReadEdit reports whether another command has certainly read an output with other content than was delivered.
func (p *Project) hasReadEdit(maker *task, made history.Product) bool {
	for s, t := range p.byStep {
		if t == maker || s.Kind != history.Run || s.Started.UnixNano() < made.Delivered {
			continue
		}
		for path, in := range p.record.LoadInputs(s).Files {
			if in.Access == script.Read && in.SHA256 != made.SHA256 && p.withoutLinks(path) == made.Path {
				return true
			}
		}
	}
	return false
}

// warnOfOverwrites gets the tasks that have a command.
func (p *Project) warnOfOverwrites(advised []*task) {
	var certain, possible []string
	for _, path := range slices.Sorted(maps.Keys(p.isEdited)) {
		maker := p.makerOf(path)
		writes := func(t *task) bool {
			return t.replaces(path) && !slices.Contains(t.continues, path) && (p.byStep[maker] == t || t.hasWritten(path))
		}
		mayWrite := func(t *task) bool { return t.replaces(path) && t.done == nil && t.last().Words[0] == maker.Words[0] }
		switch {
		case isEmpty(path):
		case slices.ContainsFunc(advised, writes):
			certain = append(certain, path)
		case slices.ContainsFunc(advised, mayWrite): // the same program, whose outputs are not known yet
			possible = append(possible, path)
		}
	}

	if certain != nil {
		p.notef("The commands overwrite your edits of these files, so copy them first: %s", p.some(certain))
	}
	if possible != nil {
		p.notef("The commands may overwrite your edits of these files, so copy them first: %s", p.some(possible))
	}
}

// replaces reports whether an output of a task's command would take the place of a file. A job that has already started
// leaves later edits alone.
func (t *task) replaces(path string) bool {
	if t.last().Kind != history.Run {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && (t.mustRun || info.ModTime().Before(t.awaited.Started))
}
