package status

import (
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
	}
	return doubts
}

// newRow is the causeKey.was of a file that a pattern of --each matches.
const newRow = "row"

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

// searchedFamilies returns the families of the data that a job has read although its command does not name them. Each
// has the scripts that have made those data.
func (p *Project) searchedFamilies(s *history.Step, matches map[string]bool) map[string]map[string]bool {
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

	searched := map[string]map[string]bool{}
	for path, in := range inputs.Files {
		family := history.Family(path)
		_, isListed := inputs.Present[family]
		isNamed := named[path] || in.IsOfRow && !isInRowFolder(path)
		if !isListed || isNamed || !inputs.IsUsedData(in) {
			continue
		}
		if searched[family] == nil {
			searched[family] = map[string]bool{}
		}
		for _, maker := range p.makersOf(path) {
			if maker.Main != "" && maker.Main != s.Main {
				searched[family][maker.Main] = true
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

// makersOf returns the jobs that wrote the bytes of a file.
func (p *Project) makersOf(path string) []*history.Step {
	f := p.fileAt(p.withoutLinks(path))
	if f.made.Step == nil {
		return f.printers
	}
	return append(slices.Clip(f.printers), f.made.Step)
}

// isOfLaterStep reports whether a job's own command or a later step has made a file. A later step uses the job's results,
// or has first run after it. But the scripts that have made the job's data are earlier steps, whatever their arguments.
func (p *Project) isOfLaterStep(path string, s *history.Step, dataScripts map[string]bool) bool {
	isLater := func(maker *history.Step) bool {
		if maker.Kind != history.Run {
			return false
		}
		isNewer := maker.First.After(s.First) && !dataScripts[maker.Main]
		return isNewer || p.byStep[maker].uses(p.byStep[s])
	}
	return slices.ContainsFunc(p.makersOf(path), isLater)
}
