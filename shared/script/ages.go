package script

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"consort/shared/filelist"
)

// A Folder lists its files by age, but its directories by name: their times change with each output, and must not change
// the digest. Their order travels next to the definition, as ranks.

// MaxRanks is the number of directories up to which ranks are sent. Each job carries them.
const MaxRanks = 4000

// Ranks returns for each directory its position among all entries by modification time, or nil if there are too many.
func (folder Folder) Ranks(modified func(File) time.Time) []uint32 {
	dirs := folder.directories()
	if len(dirs) == 0 || len(dirs) > MaxRanks {
		return nil
	}

	times := make([]time.Time, len(folder))
	byAge := make([]int, len(folder))
	for i, f := range folder {
		times[i] = modified(f)
		byAge[i] = i
	}
	slices.SortStableFunc(byAge, func(a, b int) int { return times[a].Compare(times[b]) })

	ranks := make([]uint32, len(dirs))
	for rank, i := range byAge {
		if n, isDir := slices.BinarySearch(dirs, i); isDir {
			ranks[n] = uint32(rank)
		}
	}
	return ranks
}

// directories returns their indexes.
func (folder Folder) directories() (indexes []int) {
	for i, f := range folder {
		if filelist.IsFolder(f.Path) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// DirectoriesAfter returns the paths of the directories, oldest first, by the index of the newest file that is older.
// Without such a file, the index is -1. A directory that has no rank follows the newest file below it.
func (folder Folder) DirectoriesAfter(ranks []uint32) map[int][]string {
	var files []int
	newest := map[string]int{}
	for i, f := range folder {
		if filelist.IsFolder(f.Path) {
			continue
		}
		files = append(files, i)
		for dir := path.Dir(f.Path); dir != "."; dir = path.Dir(dir) {
			newest[dir] = i
		}
	}

	dirs := folder.directories()
	ranked := make([]int, min(len(ranks), len(dirs)))
	for n := range ranked {
		ranked[n] = n
	}
	slices.SortStableFunc(ranked, func(a, b int) int { return cmp.Compare(ranks[a], ranks[b]) })

	after := map[int][]string{}
	for olderDirs, n := range ranked {
		file := -1
		if olderFiles := min(int(ranks[n])-olderDirs, len(files)); olderFiles > 0 {
			file = files[olderFiles-1]
		}
		after[file] = append(after[file], strings.TrimSuffix(folder[dirs[n]].Path, "/"))
	}
	for _, i := range dirs[len(ranked):] {
		dir := strings.TrimSuffix(folder[i].Path, "/")
		file, hasFiles := newest[dir]
		if !hasFiles {
			file = -1
		}
		after[file] = append(after[file], dir)
	}
	return after
}
