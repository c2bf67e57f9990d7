package status

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
)

// newData are files that a task has not read, and that resemble some of its inputs.
type newData struct {
	paths    []string
	isListed bool // the command lists these inputs, so repeating it reads no others
}

// findNewData also puts a task after those that write its new data.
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

// hasPicked reports whether the user has named one file of several. The others are no new data.
func (t *task) hasPicked(read []input) bool {
	if len(read) != 1 || !t.lists(read) || covers(t.patterns(), read[0].path) {
		return false
	}
	return t.done.Inputs.Present[history.Family(read[0].path)].HasSeveral()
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
	found := newData{isListed: t.lists(read)}
	patterns := t.patterns()
	hasPattern := found.isListed && covers(patterns, read[0].path)
	if hasPattern {
		found.isListed = false
	}

	for _, path := range paths {
		if t.isSettled(path) || hasPattern && !covers(patterns, path) {
			continue
		}
		if p.hasOwnJob(t, read, path) {
			continue
		}
		found.paths = append(found.paths, path)
		if maker := p.byStep[p.makerOf(path)]; maker != nil && !found.isListed {
			t.needs = append(t.needs, need{task: maker, path: path, isDoubt: true})
		}
	}
	if found.paths != nil {
		t.newData = append(t.newData, found)
	}
}

// isSettled reports whether a file is an input already, or the user has ruled it out.
func (t *task) isSettled(path string) bool {
	s := t.done
	if _, isInput := s.Inputs.Files[path]; isInput || slices.Contains(s.Inputs.Ignored, path) {
		return true
	}
	dir := project.Dir{Here: s.Dir}
	return dir.Excludes(s.Values("without"), dir.Shown(path))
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

func (p *Project) judgeNewData(ctx context.Context, t *task) {
	const toIgnore = `If a file does not matter, run "consort status --ignore FILE".`
	for _, found := range t.newData {
		reason := p.shown(found.paths[0]) + " is new"
		if found.isListed {
			t.find(MaybeOutdated, reason)
			p.notef("%s names its input files one by one, so run it again with these new files added: %s. "+
				toIgnore, title(t.done), p.some(found.paths))
			continue
		}
		t.outdate(MaybeOutdated, reason)
		t.unsent = append(t.unsent, p.unsent(ctx, t, found.paths)...)
	}
	if t.unsent != nil {
		p.notef("%s needs --with to upload these new files: %s. "+toIgnore, title(t.done), p.some(t.unsent))
	}
}

// unsent returns those new files that the recorded command would not upload. The user's own are in one directory.
func (p *Project) unsent(ctx context.Context, t *task, paths []string) (unsent []string) {
	if p.makerOf(paths[0]) != nil {
		return nil
	}
	s := t.last()
	sent := slices.DeleteFunc(slices.Collect(maps.Keys(t.named)), func(path string) bool { return history.IsWithin(s.Dir, path) })
	for _, typed := range s.Values("with") {
		sent = append(sent, s.Local(typed))
	}

	list := p.defaultFiles(ctx, s)
	for _, path := range paths {
		isSent := list.Has(list.Shown(path)) || covers(sent, path)
		if !isSent || slices.Contains(t.done.Inputs.Unsent, path) {
			unsent = append(unsent, path)
		}
	}
	return unsent
}

// defaultFiles returns what a step would upload today without naming it. Steps from one directory share the list.
func (p *Project) defaultFiles(ctx context.Context, s *history.Step) *selection.List {
	without := s.Values("without")
	key := strings.Join(append([]string{s.Dir}, without...), "\x00")
	if p.selected[key] != nil {
		return p.selected[key]
	}

	dir := project.Dir{Here: s.Dir}
	dir.Levels = project.LevelsUp(dir.Shown(project.Of(s.Dir)))
	request := selection.Request{
		Dir: dir, Results: s.Dir, Names: []selection.Name{selection.WorkingDir}, Without: without, IsConfirmed: true,
		News: news.New(func(string) {}), // the command says it when it runs
	}
	list, err := selection.Select(ctx, request)
	if err != nil {
		p.notef("Cannot tell which files a command in %s uploads: %v", p.shown(s.Dir), err)
		list = &selection.List{Request: request}
	}
	p.selected[key] = list
	return list
}

// options returns the recorded options, with --with for new data. A --with for a deleted input would be refused.
func (t *task) options() []history.Option {
	s := t.last()
	options := slices.DeleteFunc(slices.Clone(s.Options), func(o history.Option) bool {
		return o.Name == "with" && t.isDeleted(s.Local(o.Value))
	})
	for _, path := range t.unsent {
		if relative, err := filepath.Rel(s.Dir, path); err == nil {
			path = relative
		}
		if with := (history.Option{Name: "with", Value: filepath.ToSlash(path)}); !slices.Contains(options, with) {
			options = append(options, with)
		}
	}
	return options
}

// isDeleted reports whether a path is missing, and no earlier step will write there.
func (t *task) isDeleted(path string) bool {
	isWritten := slices.ContainsFunc(t.needs, func(n need) bool { return history.IsWithin(n.path, path) })
	return !isWritten && !exists(path) && !strings.ContainsAny(path, "*?[{")
}

// Ignore dismisses the new data and the missing files of rows at or below a path without links. It returns the steps to save.
func (p *Project) Ignore(path string) (steps []*history.Step) {
	for _, t := range p.tasks {
		var files []string
		for _, found := range t.newData {
			files = append(files, found.paths...)
		}
		for _, in := range t.inputs {
			if in.isLostRow() {
				files = append(files, in.path)
			}
		}

		files = slices.DeleteFunc(files, func(file string) bool { return !history.IsWithin(p.withoutLinks(file), path) })
		if len(files) > 0 {
			t.done.Inputs.Ignored = append(t.done.Inputs.Ignored, files...)
			steps = append(steps, t.done)
		}
	}
	return steps
}
