package status

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/makefile"
)

// One run of make often builds several programs or figures. After an edit, those stay up to date that make will leave
// alone. If the makefile leaves any doubt about that, the whole run is out of date.

// mostWork limits the product of edits, inputs and outputs, so that a large build does not slow the report down.
const mostWork = 1_000_000

// notBuiltFrom returns those of the outputs which are spared so far, and which do not depend on an edited input.
func (p *Project) notBuiltFrom(t *task, edited string) []string {
	setsVariable := func(word string) bool { return strings.Contains(word, "=") }
	t.editsSeen++
	if len(t.spared) == 0 || t.editsSeen*len(t.inputs)*len(t.files) > mostWork || slices.ContainsFunc(t.done.Words, setsVariable) {
		return nil
	}

	files := makefile.Files{Texts: map[string]string{}, Known: map[string]bool{}}
	for _, in := range t.inputs {
		files.Known[filepath.ToSlash(in.path)] = true
		if in.Makefile != "" {
			files.Texts[filepath.ToSlash(in.path)] = in.Makefile
		}
	}
	isBuilt := map[string]bool{} // another target can have built a file again
	for _, s := range t.steps {
		for path := range s.Outputs {
			files.Known[filepath.ToSlash(path)] = true
			isBuilt[filepath.ToSlash(path)] = true
		}
	}
	files.Built = slices.Collect(maps.Keys(isBuilt))
	var includers []string
	for _, path := range p.includersAmong(p.inputsOf(t.done), edited, p.definedModules) {
		includers = append(includers, filepath.ToSlash(path))
	}

	untouched := files.Untouched(filepath.ToSlash(t.done.Dir), filepath.ToSlash(edited), includers)
	return slices.DeleteFunc(slices.Clone(t.spared), func(path string) bool { return !untouched[filepath.ToSlash(path)] })
}

// sparedApart returns the outputs that need a line of their own, because the other outputs of a task are out of date.
func (t *task) sparedApart() []string {
	if t.state.IsSettled() || !slices.ContainsFunc(t.spared, isResult) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.spared), func(path string) bool { return !exists(path) })
}

func isResult(path string) bool { return !IsBuildFile(path) }
