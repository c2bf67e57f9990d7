package attempt

import (
	"errors"
	"io/fs"
	"strconv"
	"syscall"

	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// isRemoved reports whether a file or directory of a script's folder is gone, given the result of Lstat. One kind can
// also have replaced the other.
func isRemoved(f script.File, info fs.FileInfo, err error) bool {
	switch {
	case err != nil:
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	case filelist.IsFolder(f.Path):
		return info.Mode().IsRegular()
	}
	return info.IsDir()
}

// reportRemoved records what a script has removed: as a note for people, and as a bitmap for the client.
func (a *Attempt) reportRemoved(folder script.Folder, directory string, removed []string) {
	var quoted []string
	for _, p := range removed {
		if !filelist.IsFolder(p) {
			quoted = append(quoted, strconv.Quote(script.ResultPath(directory, p)))
		}
	}
	a.Notes.ListAs(siteapi.NoteRemoved, siteapi.RemovedNotePrefix, quoted, "")
	if !a.Dir.HasStarted() { // the files may never have arrived
		return
	}

	var stored []string
	for _, f := range folder {
		stored = append(stored, f.Path)
	}
	bitmap := script.NewIndex(directory, stored).Subset(removed)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Removed = bitmap
}
