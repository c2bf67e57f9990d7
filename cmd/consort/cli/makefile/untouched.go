package makefile

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// Files describes a run of make.
type Files struct {
	Texts map[string]string // of the makefiles, by path
	Known map[string]bool   // what the run has read or written
	Built []string          // what the run has written
}

// wildcard stands for the result of a function, which can be any file.
const wildcard = "*"

// Untouched returns the built files that certainly do not depend on an edited file, or on the sources that include it.
// There are none unless the makefile says which built files need the edit. dir is the working directory of make.
func (f Files) Untouched(dir, edited string, includers []string) map[string]bool {
	sources := append([]string{edited}, includers...)
	all := parse(dir, f.Texts, wildcard)
	if len(all) > 1 { // the rules do not say what one make takes from another
		return nil
	}
	m := all[dir]
	if m.hasHiddenRules() || IsName(edited) {
		return nil
	}
	m.addBuiltInRules(dir, f)

	needs := map[string][]string{} // of the files that are untouched so far
	touched := slices.Clone(sources)
	isPlaced := map[string]bool{}
	for _, file := range f.Built {
		needed := slices.Collect(maps.Keys(m.needs(dir, []string{file}, f.Known)))
		isTouched := len(needed) == 0 || hasWildcard(needed) // nothing is known of a by-product
		for _, source := range sources {
			if slices.Contains(needed, source) {
				isPlaced[source] = true
				isTouched = true
			}
		}

		switch {
		case !isTouched:
			needs[file] = needed
		case isLibrary(file): // programs name it with -l
			return nil
		default:
			touched = append(touched, file)
		}
	}

	isUnplaced := func(source string) bool { return !isPlaced[source] }
	isInPlacedSources := len(includers) > 0 && !slices.ContainsFunc(includers, isUnplaced)
	if !isPlaced[edited] && !isInPlacedSources {
		return nil
	}

	untouched := map[string]bool{}
	namesTouched := func(target string) bool { return m.commandsName(dir, target, touched) }
	for file, needed := range needs {
		untouched[file] = !namesTouched(file) && !slices.ContainsFunc(needed, namesTouched)
	}
	return untouched
}

// NeededByGoals returns the goals of a command with all their prerequisites, or nil if only make can tell these.
func (f Files) NeededByGoals(dir string, arguments []string) map[string]bool {
	all := parse(dir, f.Texts, wildcard)
	m := all[dir]
	goals := all.Goals(dir, arguments)
	callsMake := func(r *recipe) bool { return strings.Contains(strings.ToLower(r.text), "make") }
	if len(all) > 1 || goals == nil || m.hasHiddenRules() || slices.ContainsFunc(m.recipes, callsMake) {
		return nil
	}

	m.addBuiltInRules(dir, f)
	needed := m.needs(dir, slices.Clone(goals), f.Known)
	for _, goal := range goals {
		needed[goal] = true
	}
	if hasWildcard(slices.Collect(maps.Keys(needed))) {
		return nil
	}
	return needed
}

// hasHiddenRules reports whether functions give prerequisites to targets that only make can tell.
func (m *makefile) hasHiddenRules() bool {
	isEval := func(s setting) bool { return strings.Contains(s.line, "(eval") }
	isHidden := func(r makeRule) bool { return len(r.prerequisites) > 0 && hasWildcard(r.targets) }
	return slices.ContainsFunc(m.settings, isEval) || slices.ContainsFunc(m.rules, isHidden)
}

func isLibrary(file string) bool { return strings.HasPrefix(path.Base(file), "lib") }

func hasWildcard(names []string) bool { return strings.ContainsAny(strings.Join(names, ""), "*?[") }

// addBuiltInRules lets x.o and x depend on the known files x.c, x.f90 and so on.
func (m *makefile) addBuiltInRules(dir string, f Files) {
	namesakes := map[string][]string{}
	for file := range f.Known {
		name, isInside := strings.CutPrefix(file, dir+"/")
		if ext := path.Ext(file); isInside && compiled.MatchString(ext) {
			stem := strings.TrimSuffix(file, ext)
			namesakes[stem] = append(namesakes[stem], name)
		}
	}
	for _, file := range f.Built {
		name, isInside := strings.CutPrefix(file, dir+"/")
		if sources := namesakes[strings.TrimSuffix(file, ".o")]; isInside && sources != nil {
			m.rules = append(m.rules, makeRule{targets: []string{name}, prerequisites: sources})
		}
	}
}

// commandsName reports whether the commands for a target name one of some files, which its rule may have omitted.
func (m *makefile) commandsName(dir, target string, files []string) bool {
	for _, r := range m.recipes {
		if !r.mayBuild(dir, target) {
			continue
		}
		for word := range strings.FieldsSeq(m.expand(r.text)) {
			word = strings.TrimLeft(word, `@<"'`)
			isNamed := func(file string) bool {
				matches, _ := path.Match(path.Join(dir, strings.TrimRight(word, `;"'`)), file) // a bad pattern is no name
				return matches
			}
			if word != "" && slices.ContainsFunc(files, isNamed) {
				return true
			}
		}
	}
	return false
}
