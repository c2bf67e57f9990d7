package status

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/script"
)

// findNewData finds the files that a task has not read, and that resemble some of its inputs.
func (p *Project) findNewData(t *task) {
	families := map[string][]input{}
	products := map[string][]input{} // by script and type
	for _, in := range t.inputs {
		if !t.done.Inputs.IsUsedData(in.Input) {
			continue
		}
		families[history.Family(in.path)] = append(families[history.Family(in.path)], in)
		if in.maker != nil && !isSameScript(in.maker, t) {
			kind := in.maker.last().Main + filepath.Ext(in.path)
			products[kind] = append(products[kind], in)
		}
	}

	t.named = t.done.Named()
	for _, family := range slices.Sorted(maps.Keys(t.done.Inputs.Present)) {
		if !t.hasPicked(families[family]) {
			p.addNewData(t, families[family], p.newOwnFiles(t, family))
		}
	}
	for _, series := range t.done.Inputs.Series {
		p.addNewDirs(t, series, families)
	}
	for _, kind := range slices.Sorted(maps.Keys(products)) {
		if !t.hasPicked(products[kind]) {
			p.addNewData(t, products[kind], p.newProducts(t, products[kind]))
		}
	}
}

// addNewDirs adds the user's files in the further directories of a series. families has the inputs.
func (p *Project) addNewDirs(t *task, series history.Series, families map[string][]input) {
	var read []input
	for _, dir := range series.Known {
		read = append(read, families[filepath.Join(series.Parent, dir, series.Family)]...)
	}
	for _, dir := range series.NewDirs() {
		p.addNewData(t, read, slices.DeleteFunc(series.FilesIn(dir), func(path string) bool { return p.makerOf(path) != nil }))
	}
}

// newOwnFiles returns the files of a family that have appeared, and that no job has produced.
func (p *Project) newOwnFiles(t *task, family string) (paths []string) {
	present := t.done.Inputs.Present[family]
	key := fmt.Sprintf("%q %q", family, present) // many tasks have the same list
	if known, isKnown := p.appeared[key]; isKnown {
		return known
	}

	dir := filepath.Dir(family)
	if p.listed[dir] == nil {
		p.listed[dir] = history.Families(dir)
	}
	before := p.record.Expand(present)
	for _, name := range p.listed[dir][family] {
		path := filepath.Join(dir, name)
		if _, wasPresent := slices.BinarySearch(before, name); !wasPresent && p.makerOf(path) == nil {
			paths = append(paths, path)
		}
	}
	p.appeared[key] = paths
	return paths
}

// makerOf returns the step that has produced a file, or nil.
func (p *Project) makerOf(path string) *history.Step {
	if made, _ := p.record.At(p.withoutLinks(path)); made.SHA256 != "" {
		return made.Step
	}
	return nil
}

// newProducts returns the further outputs of the script that has written some inputs.
func (p *Project) newProducts(t *task, read []input) (paths []string) {
	since := t.done.Started
	if t.lists(read) {
		since = t.steps[0].First
	}
	isRead := map[string]bool{}
	isPlace := map[string]bool{}
	isMaker := map[*task]bool{}
	for _, in := range read {
		isRead[p.withoutLinks(in.path)] = true
		isMaker[in.maker] = true
		for _, place := range placesOf(p.withoutLinks(in.path), in.maker) {
			isPlace[place] = true
		}
	}

	for _, other := range p.byKey {
		isRelated := isMaker[other] || isSameScript(other, read[0].maker)
		if !isRelated && (!t.isBlind() || other == t) {
			continue
		}
		for _, path := range other.files {
			if !isRelated && filepath.Dir(path) == t.done.Dir { // the outputs of later steps are there, too
				continue
			}
			if isRead[path] || other.hasDelivered(path, since) {
				continue
			}
			if slices.ContainsFunc(placesOf(path, other), func(place string) bool { return isPlace[place] }) && exists(path) {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return paths
}

// placesOf returns patterns that a script may use to find an output: out/*.txt, or scan/*/n.txt.
func placesOf(path string, maker *task) []string {
	places := []string{history.Family(path)}
	sweep := maker.last().Sweep
	if sweep != "" { // the files can be named after their rows
		path = history.Family(path)
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		places = append(places, sweep+filepath.Join(filepath.Dir(dir), "*", path[len(dir):]))
	}
	return places
}

func (t *task) hasDelivered(path string, before time.Time) bool {
	return slices.ContainsFunc(t.steps, func(s *history.Step) bool {
		out := s.Outputs[path]
		return out.SHA256 != "" && out.Delivered < before.UnixNano()
	})
}

// lists reports whether the command, and not the script, has chosen some inputs.
func (t *task) lists(read []input) bool {
	return len(read) > 0 && !slices.ContainsFunc(read, func(in input) bool { return !in.IsOfRow && !t.named[in.path] })
}

// hasPicked reports whether the user has named the one file that was read. Similar files are no new data.
func (t *task) hasPicked(read []input) bool {
	return len(read) == 1 && t.lists(read) && !covers(t.patterns(), read[0].path)
}

// patterns returns the wildcards that no shell has expanded.
func (t *task) patterns() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(t.named)), func(path string) bool { return !strings.ContainsAny(path, "*?[") })
}

// covers reports whether an absolute pattern matches a file, or a directory above it.
func covers(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return project.Matches(pattern, filepath.ToSlash(path)) })
}

func (p *Project) addNewData(t *task, read []input, paths []string) {
	if paths == nil || t.hasPicked(read) {
		return
	}
	patterns := t.patterns()
	hasPattern := t.lists(read) && covers(patterns, read[0].path)

	for _, path := range paths {
		if hasPattern && covers(patterns, path) && excludes(t.last(), t.last().Values("without"), path) {
			t.obstacle = "the new file " + p.shown(path) + " matches both --each and --without"
		}
		if t.isSettled(path) || hasPattern && !covers(patterns, path) || p.hasOwnJob(t, read, path) {
			continue
		}
		if !hasPattern || slices.Contains(t.done.Inputs.Unsent, path) {
			t.guessed = append(t.guessed, path)
			continue
		}

		t.newRows = append(t.newRows, path)
		if maker := p.byStep[p.makerOf(path)]; maker != nil {
			t.needs = append(t.needs, need{task: maker, path: path, isDoubt: true})
		}
	}
}

// isSettled reports whether a file is an input already, or the user has ruled it out.
func (t *task) isSettled(path string) bool {
	s := t.done
	if _, isInput := s.Inputs.Files[path]; isInput || slices.Contains(s.Inputs.Ignored, path) {
		return true
	}
	return excludes(s, s.Values("without"), path)
}

// excludes reports whether patterns of --without in a step's command match a file.
func excludes(s *history.Step, patterns []string, path string) bool {
	dir := project.Dir{Here: s.Dir}
	return dir.Excludes(patterns, dir.Shown(path))
}

// hasOwnJob reports whether another job of the script has read a file in place of some inputs, as with one job a night.
func (p *Project) hasOwnJob(t *task, read []input, path string) bool {
	for _, other := range p.byKey {
		if other.done == nil || !isSameScript(other, t) {
			continue
		}
		its := p.record.LoadInputs(other.done)
		isReplaced := func(in input) bool { return in.IsReadData() && !its.IsUsedData(its.Files[in.path]) }
		if its.Files[path].IsReadData() && slices.ContainsFunc(read, isReplaced) {
			return true
		}
	}
	return false
}

func (p *Project) judgeNewRows(t *task) {
	if t.newRows != nil {
		t.outdate(MaybeOutdated, p.shown(t.newRows[0])+" is new")
	}
}

func (p *Project) judgeLacking(t *task) {
	for _, name := range slices.Sorted(maps.Keys(t.done.Inputs.Lacking)) {
		if path := t.done.Local(name); exists(path) {
			t.outdate(MaybeOutdated, "the job did not get "+p.shown(path)+", which an earlier run has read")
			return
		}
	}

	t.mentioned = p.findMentioned(t.done)
	if t.mentioned != nil {
		t.outdate(MaybeOutdated, "the script seems to use "+p.some(t.mentioned)+", which the job did not get")
	}
}

// findMentioned returns the paths of which "consort run" has warned, except those to which the job has written. A
// makefile also names the files that it only builds or deletes.
func (p *Project) findMentioned(s *history.Step) (paths []string) {
	for _, name := range s.Inputs.Mentioned {
		path := s.Local(name)
		isDismissed := slices.Contains(s.Inputs.Ignored, path)
		if exists(path) && !isDismissed && !s.IsMake() && !s.HasOutputsAt(p.withoutLinks(path)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// mentionHints says how to dismiss the guesses of findMentioned.
func (p *Project) mentionHints(shell Shell) (hints []string) {
	for _, t := range p.tasks {
		if t.mentioned != nil {
			hints = append(hints, "If "+title(t.done)+" does not need "+p.some(t.mentioned)+
				", run: consort status --ignore "+shell.quote(p.shown(t.mentioned[0])))
		}
	}
	return hints
}

// hints has one hint for each directory with new files. A task that runs again anyway needs none.
func (p *Project) hints(shell Shell) []string {
	const mostNamed = 3

	files := map[string][]string{}
	readers := map[string][]string{}
	for _, t := range p.tasks {
		if t.mustRun {
			continue
		}
		for _, path := range t.guessed {
			if p.isPrinted[p.withoutLinks(path)] && p.makerOf(path) == nil {
				continue
			}
			dir := filepath.Dir(path)
			files[dir] = append(files[dir], path)
			readers[dir] = append(readers[dir], title(t.done))
		}
	}

	hints := []string{}
	for _, dir := range slices.Sorted(maps.Keys(files)) {
		paths := slices.Compact(slices.Sorted(slices.Values(files[dir])))
		subject := p.shown(paths[0]) + " is new, and resembles"
		if len(paths) > 1 {
			subject = p.some(paths) + " are new, and resemble"
		}

		if len(paths) > mostNamed {
			paths = []string{dir}
		}
		command := "consort status"
		for _, path := range paths {
			command += " --ignore " + shell.quote(p.shown(path))
		}
		hints = append(hints, fmt.Sprintf("%s the inputs of %s. Consort only guesses that this matters; to dismiss the hint, run: %s",
			subject, project.Some(slices.Compact(readers[dir])), command))
	}
	return hints
}

// options returns the recorded options. A --with for a deleted input would be refused, and a --without for a needed
// input would fail again. Lacking files are added.
func (t *task) options() []history.Option {
	s := t.last()
	options := slices.Clone(s.Options)
	if s == t.done && s.Inputs != nil {
		for _, path := range s.Inputs.Additions() {
			options = append(options, history.Option{Name: "with", Value: path})
		}
		for _, path := range t.mentioned {
			options = append(options, history.Option{Name: "with", Value: project.Dir{Here: s.Dir}.Shown(path)})
		}
	}
	return slices.DeleteFunc(options, func(o history.Option) bool {
		isExcluded := func(path string) bool { return excludes(s, []string{o.Value}, path) }
		if o.Name == "without" {
			return slices.ContainsFunc(t.needed, isExcluded)
		}
		return o.Name == "with" && t.isDeleted(s.Local(o.Value))
	})
}

// findNeeded compares a failed run with the last successful one. A script can do without its own old outputs.
func (p *Project) findNeeded(t *task) {
	if !t.last().HasFailed {
		return
	}
	for _, s := range slices.Backward(t.steps) {
		if !s.IsDelivered || s.HasFailed {
			continue
		}
		for path, in := range p.record.LoadInputs(s).Files {
			if in.Access == script.Read && !slices.Contains(in.Writers, s.Key()) {
				t.needed = append(t.needed, path)
			}
		}
		return
	}
}

// isDeleted reports whether a path is missing, and no earlier step will write there.
func (t *task) isDeleted(path string) bool {
	isWritten := slices.ContainsFunc(t.needs, func(n need) bool { return history.IsWithin(n.path, path) })
	return !isWritten && !exists(path) && !strings.ContainsAny(path, "*?[{")
}
