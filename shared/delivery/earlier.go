package delivery

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/filelist"
)

// This file keeps the files of earlier runs from passing for results of this job.

// listOutputs fills outputs, others, byPath, kinds, datasets and databases.
func (r *run) listOutputs() {
	r.byPath = map[string]*File{}
	r.outputs = map[string]bool{}
	addDirs := func(dir string) {
		for !r.outputs[dir] {
			r.outputs[dir] = true
			if isWithin(r.Dir, dir) {
				break
			}
			dir = filepath.Dir(dir)
		}
	}
	addDirs(r.Dir)
	for _, dir := range r.Folders {
		addDirs(dir)
	}
	for _, f := range r.Files {
		r.byPath[f.Path] = f
		r.outputs[f.Path] = false
		addDirs(filepath.Dir(f.Path))
	}
	for _, path := range r.Kept {
		r.outputs[path] = false
		addDirs(filepath.Dir(path))
	}

	r.others = map[string]bool{}
	for _, path := range r.Others {
		for ; !r.others[path]; path = filepath.Dir(path) {
			r.others[path] = true
		}
	}

	r.datasets = map[string]bool{}
	r.databases = map[string]bool{}
	r.kinds = map[string]bool{}
	for path, isDir := range r.outputs {
		if isWithin(r.Dir, path) {
			continue
		}
		r.kinds[kindOf(path, isDir)] = true
		if r.byPath[DatabaseOf(path)] != nil {
			r.databases[DatabaseOf(path)] = true
		}
		if isDir && IsDataset(func(name string) bool { return r.isOutput(filepath.Join(path, name)) }) {
			r.datasets[path] = true
		}
	}
}

func (r *run) isOutput(path string) bool {
	_, found := r.outputs[path]
	return found
}

// isWithin reports whether a path is a directory or is below it.
func isWithin(path, dir string) bool {
	below, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(below)
}

// isInDataset reports whether a path is below one of the datasets.
func (r *run) isInDataset(path string) bool {
	for len(r.datasets) > 0 && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if r.datasets[path] {
			return true
		}
	}
	return false
}

// clear moves away or names what is next to the outputs, and is not from this job.
func (r *run) clear() error {
	if r.isSupplement() {
		return nil
	}
	if r.ownsDir {
		return r.moveOthers(r.Dir, false)
	}

	for _, dir := range slices.Sorted(maps.Keys(r.outputs)) {
		switch {
		case !r.outputs[dir] || r.isInDataset(dir):
		case r.datasets[dir] && r.hasDataset(dir):
			if err := r.moveOthers(dir, false); err != nil {
				return err
			}
		default:
			delete(r.datasets, dir) // or a server could replace any directory, by calling it a dataset
			if err := r.moveJournals(dir); err != nil {
				return err
			}
			r.nameLeftovers(dir)
		}
	}
	return nil
}

// moveJournals moves away the journals that do not belong to the job's version of a database.
func (r *run) moveJournals(dir string) error {
	entries, _ := os.ReadDir(dir) // most directories are new
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		mayBeUnchanged := r.Received[path] != "" && !r.HasWholeDatasets
		if r.byPath[DatabaseOf(path)] == nil || !e.Type().IsRegular() || r.isOutput(path) || mayBeUnchanged {
			continue
		}

		r.databases[DatabaseOf(path)] = true
		if err := r.backUp(path, MovedAway); err != nil {
			return err
		}
	}
	return nil
}

// isOfDatabase reports whether a path is a database that has a journal, or such a journal.
func (r *run) isOfDatabase(path string) bool {
	return r.databases[path] || r.databases[DatabaseOf(path)]
}

func (r *run) hasDataset(dir string) bool {
	return IsDataset(func(name string) bool { return r.look(filepath.Join(dir, name)) != nil })
}

// moveOthers moves everything below a directory to the backup that the job does not deliver.
//
// If the old version of a dataset needs a backup, its identical files are copied there too. Otherwise no program could
// open the backup.
func (r *run) moveOthers(dir string, copiesIdentical bool) error {
	entries, err := os.ReadDir(dir)
	if hasVanished(dir, err) {
		return nil
	}
	if err != nil {
		return err
	}
	if r.datasets[dir] && !r.isInDataset(dir) {
		copiesIdentical = len(r.Kept) == 0 && !r.wasCleared() && r.needsBackup(dir)
	}

	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		getsDir, isOutput := r.outputs[path]
		_, isReceived := r.Received[path]
		switch {
		case isOwn(e.Name()), !isOutput && filelist.IsDesktopFile(e.Name()):
		case !isOutput && isReceived && !r.HasWholeDatasets: // the job may have left it unchanged
		case !isOutput && r.others[path] && !r.ownsDir:
		case !isOutput && r.LeftOut[path]:
			r.tell(Leftover, path)
		case !isOutput, getsDir && !e.IsDir():
			err = r.backUp(path, MovedAway)
		case getsDir:
			err = r.moveOthers(path, copiesIdentical)
		case copiesIdentical && r.isUnaffected(path):
			err = r.copyToBackup(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isUnaffected reports whether the output with this path takes its place without a backup.
func (r *run) isUnaffected(path string) bool {
	f := r.byPath[path]
	if f == nil {
		return false
	}
	action := r.fateOf(f, r.look(path))
	return action == keepIdentical || action == overwrite
}

// needsBackup reports whether a directory has a file that is neither delivered again nor superseded.
func (r *run) needsBackup(dir string) bool {
	errFound := errors.New("found")
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filelist.IsDesktopFile(e.Name()) {
			return err
		}
		old := r.look(path)
		if old == nil || r.LeftOut[path] || r.isUnaffected(path) || r.isSuperseded(old) {
			return nil
		}
		return errFound
	})
	return err != nil
}

// nameLeftovers reports the entries of a directory that the job has neither received nor written.
func (r *run) nameLeftovers(dir string) {
	entries, _ := os.ReadDir(dir) // most directories are new
	isProject := r.Received != nil && isWithin(r.Dir, dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, isReceived := r.Received[path]
		switch {
		case isReceived, r.isOutput(path), r.others[path], isWithin(r.Dir, path):
		case strings.HasPrefix(e.Name(), "."), e.Name() == "__pycache__", filelist.IsDesktopFile(e.Name()):
		case isProject && !r.kinds[kindOf(path, e.IsDir())]: // most files there have nothing to do with the job
		case isProject && r.isNewerThanJob(e): // from a command that runs in parallel
		default:
			r.tell(Leftover, path)
		}
	}
}

func (r *run) isNewerThanJob(e fs.DirEntry) bool {
	info, err := e.Info()
	return err == nil && r.isAfterStart(info)
}

// kindOf is the same for paths that a pattern such as *.png or run* would match together.
func kindOf(path string, isDir bool) string {
	dir, name := filepath.Split(path)
	kind := filepath.Ext(name)
	if isDir || strings.Trim(kind, ".0123456789") == "" {
		kind = name
		if end := strings.IndexAny(name, "._-0123456789"); end >= 0 {
			kind = name[:end]
		}
	}
	return dir + kind
}
