package status

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/makefile"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/shellword"
)

// A file that make has kept is up to date, but gets a warning if it lacks an edit. Sites report reads only for a whole
// run, so the texts of the makefiles and sources must tell which file depends on which input.

// lacksEdit reports whether some files of a run depend on an input of which the command's last run had another version.
func (p *Project) lacksEdit(s *history.Step, files []string, path string) bool {
	old := p.record.LoadInputs(s).Files[path]
	now, isReceived := p.record.LoadInputs(p.byStep[s].done).Checked[path]
	if !isReceived || old.Allows(now) {
		return false
	}
	dropped := p.droppedTargets(s, p.byStep[s].done)
	files = slices.DeleteFunc(slices.Clone(files), func(file string) bool { return dropped[filepath.ToSlash(file)] })
	if len(files) == 0 {
		return false
	}

	isRead := false
	for _, later := range p.laterBuilds(s) {
		f, hasRead := p.record.LoadInputs(later).Files[path]
		if !hasRead || !f.Allows(now) {
			continue
		}
		if later.BuildsAll() && !later.HasFailed {
			return false
		}
		isRead = true
	}

	if makefile.IsName(filepath.ToSlash(path)) {
		return p.changesRecipe(s, files, path, now.Makefile)
	}
	return !isRead || p.isIncluded(s, files, path)
}

// changesRecipe reports whether a new text of a makefile would build one of some files in another way.
func (p *Project) changesRecipe(s *history.Step, files []string, path, text string) bool {
	texts := p.makefilesOf(s)
	if text == "" || texts[filepath.ToSlash(path)] == "" { // not recorded
		return true
	}
	before := makefile.Parse(filepath.ToSlash(s.Dir), texts)
	texts[filepath.ToSlash(path)] = text
	after := makefile.Parse(filepath.ToSlash(s.Dir), texts)

	return slices.ContainsFunc(files, func(file string) bool {
		return before.Recipe(filepath.ToSlash(file)) != after.Recipe(filepath.ToSlash(file))
	})
}

func (p *Project) makefilesOf(s *history.Step) map[string]string {
	texts := map[string]string{}
	for path, f := range p.record.LoadInputs(s).Files {
		if f.Makefile != "" {
			texts[filepath.ToSlash(path)] = f.Makefile
		}
	}
	return texts
}

// isIncluded reports whether a header is part of one of some files. A compiler's .d file knows that. Otherwise a source
// must include the header: a prerequisite of the file, or an input with the name of the object.
func (p *Project) isIncluded(s *history.Step, files []string, header string) bool {
	changedModules := func(source string) []string { return p.changedModules(s, source) }
	includers := p.includersAmong(p.record.LoadInputs(s).Files, header, changedModules)
	if includers == nil {
		return false
	}
	isKnown := map[string]bool{}
	for _, path := range slices.Concat(includers, slices.Collect(maps.Keys(s.Outputs))) {
		isKnown[filepath.ToSlash(path)] = true
	}
	rules := makefile.Parse(filepath.ToSlash(s.Dir), p.makefilesOf(s))
	names := append(p.changedModules(s, header), filepath.Base(header))
	for _, source := range includers {
		names = append(names, p.changedModules(s, source)...)
	}

	return slices.ContainsFunc(files, func(file string) bool {
		isObject := slices.Contains(objectTypes, filepath.Ext(file))
		if !isObject && IsBuildFile(file) { // its object speaks for a by-product
			return false
		}
		if listed, err := os.ReadFile(withoutExt(file) + ".d"); err == nil && isObject {
			isHeader := func(word string) bool { return slices.Contains(names, filepath.Base(word)) }
			return slices.ContainsFunc(strings.Fields(string(listed)), isHeader)
		}

		needed := rules.Needs([]string{filepath.ToSlash(file)}, isKnown)
		return slices.ContainsFunc(includers, func(source string) bool {
			isNamesake := filepath.Base(withoutExt(source)) == filepath.Base(withoutExt(file))
			return needed[filepath.ToSlash(source)] || isObject && isNamesake
		})
	})
}

func withoutExt(path string) string { return strings.TrimSuffix(path, filepath.Ext(path)) }

// includersAmong returns the inputs that include a header, directly or through other headers. A source that uses one of
// the Fortran modules of another source counts as including that source.
func (p *Project) includersAmong(inputs map[string]history.Input, header string, modulesOf func(string) []string) []string {
	found := []string{header}
	for i := 0; i < len(found); i++ {
		changed := modulesOf(found[i])
		isChanged := func(module string) bool { return slices.Contains(changed, module) }
		for path := range inputs {
			isMeant := func(name string) bool {
				beside := filepath.Join(filepath.Dir(path), name)
				if _, isBeside := inputs[beside]; isBeside {
					return beside == found[i]
				}
				return strings.HasSuffix(filepath.ToSlash(found[i]), "/"+name)
			}
			isUser := slices.ContainsFunc(p.includesIn(path), isMeant) || slices.ContainsFunc(p.modulesIn(path).Used, isChanged)
			if isUser && !slices.Contains(found, path) {
				found = append(found, path)
			}
		}
	}
	if len(found) == 1 {
		return nil
	}
	return found[1:]
}

var (
	sourceName  = lazyregexp.New(`(?i)\.([ch](|c|h|pp|xx|\+\+)|cuh?|f(|or|pp|\d\d)|in[cl]|[it]pp)$`)
	includeLine = lazyregexp.New(`(?im)^[ \t]*#?[ \t]*include[ \t]*["<']([^">'\n]+)`)
)

// includesIn returns the names in the include lines of a source in C, C++ or Fortran.
func (p *Project) includesIn(path string) []string {
	names, isKnown := p.includes[path]
	if isKnown {
		return names
	}
	if sourceName.MatchString(path) {
		text, _ := os.ReadFile(path) // a deleted source includes nothing
		for _, match := range includeLine.FindAllStringSubmatch(string(text), -1) {
			names = append(names, match[1])
		}
	}
	p.includes[path] = names
	return names
}

// unbuiltWarnings names the edits that make has accepted, although it has kept files that lack them.
func (p *Project) unbuiltWarnings(ctx context.Context, tasks []*task) (warnings []string) {
	for _, t := range tasks {
		unbuilt := p.unbuiltEdits(ctx, t)
		if unbuilt == nil {
			continue
		}
		forced := shellword.Join(buildingAll(t.done))
		if t.done.Dir != p.here {
			forced = "cd " + shellword.Quote(p.shown(t.done.Dir)) + " && consort run " + forced
		}
		warnings = append(warnings, fmt.Sprintf("%s has kept files that were built before your edit of %s. "+
			`Run the command again as "%s", and check the prerequisites in the Makefile. If the edit is `+
			`harmless, run "consort status --accept %s".`, title(t.done), p.some(unbuilt), forced, p.shown(unbuilt[0])))
	}
	return warnings
}

func (p *Project) unbuiltEdits(ctx context.Context, t *task) (unbuilt []string) {
	if t.done == nil || !t.done.IsMake() {
		return nil
	}
	for _, s := range t.steps {
		kept := slices.DeleteFunc(p.record.Current(s), func(path string) bool { return !exists(path) })
		isRebuiltByHand := slices.ContainsFunc(kept, func(path string) bool { return !p.isKeptByMake(s, path) })
		if len(kept) == 0 || isRebuiltByHand {
			continue
		}

		for _, in := range t.inputs {
			old := p.record.LoadInputs(s).Files[in.path]
			isEdited := old.Access == script.Read && p.compare(ctx, in.path, old) == history.Edited
			if isEdited && p.compare(ctx, in.path, in.Input) == history.Same && p.lacksEdit(s, kept, in.path) {
				unbuilt = append(unbuilt, in.path)
			}
		}
	}
	slices.Sort(unbuilt)
	return slices.Compact(unbuilt)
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
