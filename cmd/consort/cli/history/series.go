package history

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Series is data that a job has read from several sibling directories, such as raw/*/a.dat.
type Series struct {
	Parent string   `json:"parent"` // raw
	Family string   `json:"family"` // relative to each directory: *.dat
	Name   string   `json:"name"`   // a.dat, or "" if the names differ
	Known  []string `json:"known"`  // the directories that had such files at the start
}

// FilesIn returns the files of the series in one directory below Parent.
func (s Series) FilesIn(dir string) (paths []string) {
	family := filepath.Join(s.Parent, dir, s.Family)
	for _, name := range Families(filepath.Dir(family))[family] {
		if s.Name == "" || s.Name == name {
			paths = append(paths, filepath.Join(filepath.Dir(family), name))
		}
	}
	return paths
}

// NewDirs returns the visible directories that have files of the series and are not Known.
func (s Series) NewDirs() (dirs []string) {
	entries, _ := os.ReadDir(s.Parent) // a missing directory has no files
	for _, e := range entries {
		_, isKnown := slices.BinarySearch(s.Known, e.Name())
		if !isKnown && e.Name()[0] != '.' && s.FilesIn(e.Name()) != nil {
			dirs = append(dirs, e.Name())
		}
	}
	return dirs
}

// findSeries looks at the user's own data that a step has read.
func (s *Step) findSeries() (all []Series) {
	byPattern := map[string]*Series{}
	isSeen := map[string]bool{}       // patterns with names
	hasNamesakes := map[string]bool{} // by pattern
	for path, f := range s.Inputs.Files {
		if !s.Inputs.IsUsedData(f) || f.Writers != nil {
			continue
		}
		for dir := filepath.Dir(path); dir != filepath.Dir(dir) && !IsWithin(s.Dir, dir); dir = filepath.Dir(dir) {
			family := Family(path[len(dir)+1:])
			pattern := filepath.Join(filepath.Dir(dir), "*", family)
			if byPattern[pattern] == nil {
				byPattern[pattern] = &Series{Parent: filepath.Dir(dir), Family: family, Name: filepath.Base(path)}
			}

			series := byPattern[pattern]
			series.Known = append(series.Known, filepath.Base(dir))
			if series.Name != filepath.Base(path) {
				series.Name = ""
			}
			named := filepath.Join(pattern, filepath.Base(path))
			hasNamesakes[pattern] = hasNamesakes[pattern] || isSeen[named]
			isSeen[named] = true
		}
	}

	for _, pattern := range slices.Sorted(maps.Keys(byPattern)) {
		series := *byPattern[pattern]
		slices.Sort(series.Known)
		series.Known = slices.Compact(series.Known)
		isUnrelated := series.Name == "" && IsWithin(s.Dir, series.Parent)                         // data/a.txt and config/b.txt
		mayHideSeries := s.Inputs.IsBlind() && hasNamesakes[pattern]                               // the step may have read only the namesakes
		isSeries := len(series.Known) > 1 || s.Inputs.IsBlind() && !IsWithin(s.Dir, series.Parent) // raw/n1 alone
		if isSeries && (!isUnrelated || mayHideSeries) {
			all = append(all, s.withUnreadDirs(series))
		}
	}
	return all
}

// withUnreadDirs adds the directories that the step has passed over. Those that have appeared during the job stay new.
func (s *Step) withUnreadDirs(series Series) Series {
	for _, dir := range series.NewDirs() {
		if info, err := os.Stat(filepath.Join(series.Parent, dir)); err == nil && info.ModTime().Before(s.Started) {
			series.Known = append(series.Known, dir)
		}
	}
	slices.Sort(series.Known)
	return series
}
