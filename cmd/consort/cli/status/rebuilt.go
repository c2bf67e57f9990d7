package status

import (
	"context"
	"io"
	"os"
	"slices"

	"consort/cmd/consort/cli/history"
)

// A compiler with -g writes its working directory into a program, and each job has another directory. So the bytes of
// a program cannot tell whether it has changed. Its sources can.

// isSameProgram reports whether the command that has built an input has only built it again from the same sources.
func (p *Project) isSameProgram(ctx context.Context, path string, in history.Input) bool {
	made, _ := p.record.At(p.withoutLinks(path))
	t := p.byStep[made.Step]
	if t == nil || in.Job == "" || !isProgram(path) || p.disk.Compare(ctx, path, made.Content) != history.Same {
		return false
	}
	first := slices.IndexFunc(t.steps, func(s *history.Step) bool { return s.Outputs[made.Path].Job == in.Job })
	if first < 0 {
		return false
	}

	sources := map[string][]history.Input{}
	p.addSources(sources, t.steps[first], map[*history.Step]bool{})
	received := p.record.LoadInputs(t.steps[first]).Checked
	for _, later := range t.steps[first+1:] {
		for path, f := range p.record.LoadInputs(later).Files {
			isOwn := slices.Equal(f.Writers, []string{later.Key()})
			_, isOfOtherTarget := received[path]
			isNew := sources[path] == nil && !isOfOtherTarget
			differs := func(old history.Input) bool { return !old.Allows(f) }
			if !isOwn && (isNew || slices.ContainsFunc(sources[path], differs)) {
				return false
			}
		}
	}
	return true
}

// addSources adds the inputs of a build, and those of the command's earlier runs whose objects the build has linked.
func (p *Project) addSources(sources map[string][]history.Input, s *history.Step, isAdded map[*history.Step]bool) {
	isAdded[s] = true
	for path, f := range p.record.LoadInputs(s).Files {
		sources[path] = append(sources[path], f)
		earlier := p.record.Origin(s, path, f)
		if earlier != nil && !isAdded[earlier] && p.byStep[earlier] == p.byStep[s] {
			p.addSources(sources, earlier, isAdded)
		}
	}
}

// isProgram reports whether a file is a compiled program or library for Linux.
func isProgram(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()

	var magic [4]byte
	_, err = io.ReadFull(f, magic[:])
	return err == nil && string(magic[:]) == "\x7fELF"
}
