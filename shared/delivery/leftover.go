package delivery

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/filelist"
)

// This file keeps the files of earlier runs from passing for results of this job.

// nameLeftovers reports the files in the directories of the outputs that the job has neither received nor written.
func (r *run) nameLeftovers(plan []Action) {
	if r.policy != Merge {
		return
	}
	planned := unitsOf(plan)
	isUsed := map[string]bool{}
	for _, p := range r.Others {
		for ; !isUsed[p]; p = path.Dir(p) {
			isUsed[p] = true
		}
	}

	dirs := map[string]bool{".": true}
	kinds := map[string]bool{}
	for p := range r.roles {
		if r.isOutput(p) {
			isUsed[p] = true
			dirs[path.Dir(p)] = true
			kinds[kindOf(p, r.isOutputDir(p))] = true
		}
		if r.isOutputDir(p) {
			dirs[p] = true
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if planned.Of(dir).Kind.IsDir() {
			continue
		}
		entries, _ := os.ReadDir(r.local(dir)) // most directories are new
		isProject := r.IsInProject && !r.isOutputDir(dir)
		for _, e := range entries {
			p := path.Join(dir, e.Name())
			switch {
			case isUsed[p], planned.Of(p).Kind == Database, r.isInside(p):
			case strings.HasPrefix(e.Name(), "."), e.Name() == "__pycache__", filelist.IsDesktopFile(e.Name()):
			case isProject && !kinds[kindOf(p, e.IsDir())]: // most files there have nothing to do with the job
			case isProject && r.isNewerEntry(e): // from a command that runs in parallel
			case r.given(p).SHA256 == "" && !r.given(p).IsDir:
				r.tell(Leftover, r.local(p))
			}
		}
	}
}

// isInside reports whether Dir is at or below a path.
func (r *run) isInside(p string) bool {
	separator := string(filepath.Separator)
	return strings.HasPrefix(r.Dir+separator, r.local(p)+separator)
}

func (r *run) isNewerEntry(e fs.DirEntry) bool {
	info, err := e.Info()
	return err == nil && r.isNewer(info)
}

// kindOf is the same for paths that a pattern such as *.png or run* would match together.
func kindOf(p string, isDir bool) string {
	dir, name := path.Split(p)
	kind := path.Ext(name)
	if isDir || strings.Trim(kind, ".0123456789") == "" {
		kind = name
		if end := strings.IndexAny(name, "._-0123456789"); end >= 0 {
			kind = name[:end]
		}
	}
	return dir + kind
}
