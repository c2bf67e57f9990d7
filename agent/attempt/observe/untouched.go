package observe

import (
	"os"
	"slices"
	"strings"
	"time"
)

// Placed is a file as the agent has given it to a job. No other file of the job may have the same modification time,
// because the job can swap directories without touching the files in them.
type Placed struct {
	Path     string // below the root
	Modified time.Time
}

// Untouched returns the paths that still have their placed file, and whose last change is from the preparation, between
// two times of the file system's clock. It reads no content.
func Untouched(root *os.Root, files []Placed, from, until time.Time) map[string]bool {
	t := newTree(root)
	defer t.close()

	byPath := func(a, b Placed) int { return strings.Compare(a.Path, b.Path) }
	untouched := make(map[string]bool, len(files))
	for _, f := range slices.SortedFunc(slices.Values(files), byPath) {
		now, err := t.stat(f.Path)
		if err != nil || !now.isRegular {
			continue
		}
		isSameFile := now.Modified == f.Modified.UnixNano()
		isUnchanged := now.Changed >= from.UnixNano() && now.Changed <= until.UnixNano()
		untouched[f.Path] = isSameFile && isUnchanged
	}
	return untouched
}
