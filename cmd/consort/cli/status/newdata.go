package status

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
)

// Rule 3: a job may be out of date if a new file has the directory and the extension of data that the job has read.

// newData keeps what many jobs have in common.
type newData struct {
	listed   map[string]map[string][]string // history.Families, by directory
	appeared map[string][]string            // see appearedSince
	deleted  map[string][]string            // outputs, by family
}

// newDataOf returns the doubts about files that a job might have read if it had got them.
func (p *Project) newDataOf(s *history.Step) (doubts []verdict) {
	if !s.IsDelivered {
		return nil
	}
	inputs := p.record.LoadInputs(s)
	for _, name := range slices.Sorted(maps.Keys(inputs.Lacking)) {
		if path := p.withoutLinks(s.Local(name)); exists(path) {
			text := "the job did not get " + p.shown(path) + ", which an earlier run has read"
			doubts = append(doubts, p.doubt(MaybeOutdated, cause{causeKey: causeKey{kind: s.Lacked(), path: path}, text: text}))
		}
	}

	matches := matchesOfEach(s)
	for _, path := range p.newRows(s, matches) {
		doubts = append(doubts, p.doubtFile(MaybeOutdated, causeKey{history.NewData, p.withoutLinks(path), newRow}, "is new"))
	}

	searched := p.searchedFamilies(s, matches)
	for _, family := range slices.Sorted(maps.Keys(searched)) {
		for _, path := range p.appearedSince(family, inputs.Present[family]) {
			_, isInput := inputs.Files[path]
			if !isInput && !matches[path] && !p.isOfLaterStep(path, s, searched[family]) {
				doubts = append(doubts, p.doubtFile(MaybeOutdated, causeKey{kind: history.NewData, path: p.withoutLinks(path)}, "is new"))
			}
		}
		for _, path := range p.deletedBefore(s, family, searched[family]) {
			doubts = append(doubts, p.doubtFile(MaybeOutdated, causeKey{history.Absent, path, unreceived}, "was deleted before the job ran"))
		}
	}
	return doubts
}

// Values of causeKey.was.
const (
	newRow     = "row"        // a pattern of --each matches the file
	unreceived = "unreceived" // see deletedBefore
)

// sources has the tasks that have made a job's data of one family, by their programs.
type sources map[string][]*task

// programOf returns the script of a command, or else its first word.
func programOf(s *history.Step) string {
	if s.Main == "" && len(s.Words) > 0 {
		return s.Words[0]
	}
	return s.Main
}

// deletedBefore returns the outputs of a job's sources that belong to a family, and were already deleted at its start.
// Such a file still counts, because an update would make it again.
func (p *Project) deletedBefore(s *history.Step, family string, from sources) (paths []string) {
	if len(from) == 0 {
		return nil
	}
	if p.newData.deleted == nil {
		p.newData.deleted = map[string][]string{}
		for _, t := range p.tasks {
			for _, path := range slices.DeleteFunc(slices.Clone(t.files), exists) {
				p.newData.deleted[history.Family(path)] = append(p.newData.deleted[history.Family(path)], path)
			}
		}
	}
	deleted := p.newData.deleted[history.Family(filepath.Join(p.withoutLinks(filepath.Dir(family)), filepath.Base(family)))]
	if deleted == nil {
		return nil
	}

	present := p.record.Expand(p.record.LoadInputs(s).Present[family])
	for _, path := range deleted {
		_, wasPresent := slices.BinarySearch(present, filepath.Base(path))
		if !wasPresent && from[programOf(p.fileAt(path).made.Step)] != nil && !p.isOfLaterStep(path, s, from) {
			paths = append(paths, path)
		}
	}
	return paths
}

// matchesOfEach returns the files and folders that the values of --each stand for now.
func matchesOfEach(s *history.Step) map[string]bool {
	matches := map[string]bool{}
	dir := project.Dir{Here: s.Dir}
	for _, each := range s.Values("each") {
		_, values, _ := strings.Cut(each, "=")
		for value := range strings.SplitSeq(values, ",") {
			pattern, isFile := strings.CutPrefix(strings.Trim(value, `"`), "@")
			if !isFile {
				continue
			}
			for _, match := range dir.Glob(dir.Shown(s.Local(pattern))) {
				matches[s.Local(match)] = true
			}
		}
	}
	return matches
}

// newRows returns the matches for which a sweep has no row.
func (p *Project) newRows(s *history.Step, matches map[string]bool) (paths []string) {
	if len(matches) == 0 {
		return nil
	}
	hasRow := map[string]bool{}
	for path := range p.record.LoadInputs(s).Files {
		for ; path != filepath.Dir(path) && !hasRow[path]; path = filepath.Dir(path) {
			hasRow[path] = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(matches)) {
		if !hasRow[path] && !p.isOfLaterStep(path, s, nil) {
			paths = append(paths, path)
		}
	}
	return paths
}

// searchedFamilies returns the families of the data that a job has read although its command does not name them.
func (p *Project) searchedFamilies(s *history.Step, matches map[string]bool) map[string]sources {
	inputs := p.record.LoadInputs(s)
	named := s.Named()
	isInRowFolder := func(path string) bool {
		for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if matches[dir] {
				return true
			}
		}
		return false
	}

	searched := map[string]sources{}
	for path, in := range inputs.Files {
		family := history.Family(path)
		_, isListed := inputs.Present[family]
		isNamed := named[path] || in.IsOfRow && !isInRowFolder(path)
		if !isListed || isNamed || !inputs.IsUsedData(in) {
			continue
		}
		if searched[family] == nil {
			searched[family] = sources{}
		}
		for _, maker := range p.makersOf(path) {
			if maker.Kind == history.Run && !p.isSameCommand(maker, s) {
				searched[family][programOf(maker)] = append(searched[family][programOf(maker)], p.byStep[maker])
			}
		}
	}
	return searched
}

// appearedSince returns the data files of a family that are not in a list.
func (p *Project) appearedSince(family string, present history.List) (paths []string) {
	known := &p.newData
	if known.listed == nil {
		known.listed = map[string]map[string][]string{}
		known.appeared = map[string][]string{}
	}
	key := fmt.Sprintf("%q %q", family, present)
	if paths, isKnown := known.appeared[key]; isKnown {
		return paths
	}

	dir := filepath.Dir(family)
	if known.listed[dir] == nil {
		known.listed[dir] = history.Families(dir)
	}
	before := p.record.Expand(present)
	for _, name := range known.listed[dir][family] {
		path := filepath.Join(dir, name)
		if _, wasPresent := slices.BinarySearch(before, name); !wasPresent && !project.IsLocalCode(path) {
			paths = append(paths, path)
		}
	}
	known.appeared[key] = paths
	return paths
}

// makersOf returns the jobs that have printed to a file, and the one that has created it.
func (p *Project) makersOf(path string) []*history.Step {
	path = p.withoutLinks(path)
	f := p.fileAt(path)
	if f.makers != nil {
		return f.makers
	}
	f.makers = append([]*history.Step{}, f.printers...)
	if creator := p.creatorOf(path, cmp.Or(f.made, f.forgotten)); creator != nil {
		f.makers = append(f.makers, creator)
	}
	return f.makers
}

// isOfLaterStep reports whether a job's own command or a later step has made a file. A later step uses the job's results,
// or has first run after it. But a program that has made the job's data is an earlier step, whatever its arguments.
func (p *Project) isOfLaterStep(path string, s *history.Step, from sources) bool {
	isLater := func(maker *history.Step) bool {
		if maker.Kind != history.Run {
			return false
		}
		t := p.byStep[maker]
		siblings := from[programOf(maker)]
		isFellowReader := programOf(maker) == programOf(s) && !slices.Contains(siblings, t) && t.usesAny(siblings)
		isNewer := maker.First.After(s.First) && (siblings == nil || isFellowReader)
		return isNewer || t.uses(p.byStep[s])
	}
	return slices.ContainsFunc(p.makersOf(path), isLater)
}
