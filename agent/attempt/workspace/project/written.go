package project

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/workspace"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file finds all that a script has written, and nothing else.

// Compared is the working directory of an ended script, after the comparison with the files that it has received.
type Compared struct {
	*workspace.Ended
	Given     script.Folder
	Unchanged []string // see definition.WorkFolder
	bundle    *definition.Bundle
}

// Compare moves the files of a script into one tree, and finds those that it has not changed. logFolder opens the
// directory of a log that the script has named.
func Compare(
	ctx context.Context, b *definition.Bundle, e *workspace.Ended, logFolder func(name string) (*os.Root, error),
) (_ *Compared, err error) {
	d, c := b.Definition, &Compared{Ended: e, bundle: b}
	copyLogs(e, d, logFolder)
	if c.Given, _, err = inputs.ScriptFolder(ctx, e.Job, b); err != nil {
		return nil, err
	}
	untouched := untouched(e, c.Given)
	collectAbove(e)

	err = e.ReadWork(d, func(work definition.WorkFolder, _ definition.Values) {
		c.Unchanged = unchanged(ctx, e, work, c.Given, d.Script.Directory, untouched)
		c.Unchanged = append(c.Unchanged, siteapi.ProvenanceFile, siteapi.HomePath) // they travel apart from the results
	})
	return c, cmp.Or(err, context.Cause(ctx))
}

// Collect returns all files that are not unchanged.
func (c *Compared) Collect(ctx context.Context) (workspace.Collected, error) {
	e, d := c.Ended, c.bundle.Definition
	found, err := e.MatchOutputs(d, func(work definition.WorkFolder, values definition.Values) ([]definition.Match, error) {
		work.Unchanged = c.Unchanged
		work.CopiesLink = func(p string) bool { return isPartOfDataset(work.FS, p) }
		matches, missing := d.MatchOutputs(work, values)
		for depth := 0; depth < filelist.MaxDepth && unlockOutputs(e, matches); depth++ {
			matches, missing = d.MatchOutputs(work, values)
		}
		return matches, missing
	})
	if err != nil {
		return found, err
	}

	all := withoutGivenEmpty(found.Files, c.Unchanged)
	all = withoutLaterFiles(e, all)
	countPassedOn(e, c.bundle, c.Given, all)
	noteNamesOfNest(e, all)
	all = leaveAtSite(ctx, &e.OnDisk, d, c.Given, all)
	if d.Reproduction == nil {
		all = withHomeArchive(ctx, e, all)
	}
	return workspace.Collected{Files: all, Missing: found.Missing}, context.Cause(ctx)
}

// unlockOutputs makes readable what is left out because a script has taken that right away. It reports whether there
// was anything.
func unlockOutputs(e *workspace.Ended, matches []definition.Match) (hasUnlocked bool) {
	work, err := e.Dir.OpenFolder(e.Work())
	if err != nil {
		return false
	}
	defer work.Close()

	for _, m := range matches {
		for _, l := range m.LeftOut {
			info, err := work.Lstat(l.Path)
			if err == nil && info.Mode()&0o400 == 0 && work.Chmod(l.Path, readable(info)) == nil {
				hasUnlocked = true
			}
		}
	}
	return hasUnlocked
}

func readable(info fs.FileInfo) fs.FileMode {
	if info.IsDir() {
		return 0o700
	}
	return 0o600
}

// withoutGivenEmpty leaves out the project's empty directories, which match as soon as a file next to them has changed.
func withoutGivenEmpty(all []job.Output, unchanged []string) []job.Output {
	isGiven := setOf(unchanged)
	hasResult := map[string]bool{}
	for _, f := range all {
		for dir := path.Dir(f.Path); !isGiven[f.Path] && dir != "."; dir = path.Dir(dir) {
			hasResult[dir+"/"] = true
		}
	}

	return slices.DeleteFunc(all, func(f job.Output) bool {
		isEmpty := filelist.IsFolder(f.Path) && !hasResult[f.Path]
		return isGiven[f.Path] && (isEmpty || script.IsAbove(f.Path))
	})
}

// withoutLaterFiles leaves out what other batch jobs have written since the script ended. It may be half written.
func withoutLaterFiles(e *workspace.Ended, all []job.Output) (own []job.Output) {
	if !e.SharesCopy {
		return all
	}

	ended := e.Facts.Ended.UnixNano()
	var later []string
	for _, f := range all {
		if f.ModifiedNs > ended && !filelist.IsFolder(f.Path) {
			later = append(later, strconv.Quote(f.Path))
		} else {
			own = append(own, f)
		}
	}
	e.Notes.List("not delivered, because these files changed after the script ended", later, "")
	return own
}

// untouched returns the files of a script's folder that are certainly unwritten. It must come before collectAbove,
// because renaming a file renews its change time.
func untouched(e *workspace.Ended, given script.Folder) map[string]bool {
	if e.Fence.Time.IsZero() {
		return nil
	}
	root, err := e.Dir.OpenFolder(e.Dir.Work())
	if err != nil { // MatchOutputs reports that
		return nil
	}
	defer root.Close()

	placed := make([]observe.Placed, len(given))
	for i, f := range given {
		placed[i].Path = path.Join(e.Nest, script.ResultPath("", f.Path))
		placed[i].Modified = e.InputTime.Add(-workspace.AgeInFolder(given, i))
	}
	found := observe.Untouched(root, placed, e.InputTime, e.Fence.Time)

	untouched := make(map[string]bool, len(given))
	for i, f := range given {
		untouched[f.Path] = found[placed[i].Path]
	}
	return untouched
}

// unchanged returns definition.WorkFolder.Unchanged, and notes what the script has removed. A dataset with any change is
// a result as a whole: only then is it complete in another directory, and only then can its old files be told apart.
func unchanged(
	ctx context.Context, e *workspace.Ended, found definition.WorkFolder, folder script.Folder, directory string, untouched map[string]bool,
) (paths []string) {
	work, placed := found.FS, e.InputTime
	var removed, removedDirs []string
	for _, f := range folder {
		if untouched[f.Path] {
			paths = append(paths, f.Path)
			continue
		}
		switch info, err := fs.Lstat(work, strings.TrimSuffix(f.Path, "/")); {
		case filelist.IsFolder(f.Path):
			paths = append(paths, f.Path)
			if isRemoved(f, info, err) {
				removedDirs = append(removedDirs, f.Path)
			}
		case isRemoved(f, info, err):
			removed = append(removed, f.Path)
		case err == nil && info.Mode().IsRegular() && isUnwritten(ctx, work, f, placed):
			paths = append(paths, f.Path)
		}
	}

	chained, unwritten := chainedInputs(found, directory, placed)
	paths = append(paths, unwritten...)

	isUnchanged := setOf(paths)
	changed := changedDatasets(work, slices.Concat(folder, chained), directory, isUnchanged, removed)
	databases := changedDatabases(work, slices.Concat(folder, chained), isUnchanged)
	isInChanged := func(p string) bool { return changed.Of(p) != "" || databases[p] || databases[delivery.DatabaseOf(p)] }
	reportRemoved(e, folder, directory, slices.DeleteFunc(slices.Concat(removed, removedDirs), isInChanged))
	return slices.DeleteFunc(paths, isInChanged)
}

// chainedInputs returns what is left of the results of other jobs that a script got, and the paths of those that still
// have the time at which they were placed.
func chainedInputs(work definition.WorkFolder, directory string, placed time.Time) (all script.Folder, unwritten []string) {
	prefix := path.Join(directory, script.InputsDir) + "/"
	for p := range work.Inputs {
		if !strings.HasPrefix(p, prefix) {
			continue
		}
		info, err := fs.Lstat(work.FS, p)
		if err != nil {
			continue
		}

		rounded := placed.Sub(info.ModTime()) // some file systems keep only seconds
		if info.IsDir() {
			p += "/"
		}
		if !info.Mode().IsRegular() || rounded >= 0 && rounded < workspace.WrittenGap {
			unwritten = append(unwritten, p)
		}
		all = append(all, script.File{Entry: filelist.Entry{Path: p}})
	}
	return all, unwritten
}

// changedDatasets returns the datasets of a folder that still exist, and in which a file was written or removed.
func changedDatasets(work fs.FS, folder script.Folder, directory string, isUnchanged map[string]bool, removed []string) delivery.Datasets {
	isLeft := map[string]bool{}
	for _, f := range folder {
		isLeft[f.Path] = true
	}
	for _, p := range removed {
		delete(isLeft, p)
	}
	datasets := delivery.FindDatasets(slices.Collect(maps.Keys(isLeft)))
	maps.DeleteFunc(datasets, func(dir string, _ bool) bool { return script.IsFrame(directory, dir) })

	changed := delivery.Datasets{}
	for _, p := range removed {
		changed[datasets.Of(p)] = true
	}
	for dir := range datasets {
		if datasets.Of(dir) == "" && hasWrittenFile(work, dir, isUnchanged) {
			changed[dir] = true
		}
	}
	return changed
}

// changedDatabases returns the SQLite databases that were received and still exist, and whose journal has changed.
// A database that was received with a journal also counts if only the database has changed.
func changedDatabases(work fs.FS, folder script.Folder, isUnchanged map[string]bool) map[string]bool {
	changed := map[string]bool{}
	for _, f := range folder {
		database := delivery.DatabaseOf(f.Path)
		if database == "" || isUnchanged[f.Path] && isUnchanged[database] {
			continue
		}
		if info, err := fs.Lstat(work, database); err == nil && info.Mode().IsRegular() {
			changed[database] = true
		}
	}

	for _, journal := range journalsWithRows(work, folder) {
		database := delivery.DatabaseOf(journal)
		if !isUnchanged[journal] && isUnchanged[database] && delivery.IsDatabase(work, database) {
			changed[database] = true
		}
	}
	return changed
}

// journalsWithRows returns the write-ahead logs next to the files of a folder, unless they are empty. Only these
// journals can have new rows while their database is unchanged.
func journalsWithRows(work fs.FS, folder script.Folder) (journals []string) {
	dirs := map[string]bool{}
	for _, f := range folder {
		dirs[path.Dir(f.Path)] = true
	}

	for dir := range dirs {
		entries, _ := fs.ReadDir(work, dir) // MatchOutputs names what is unreadable
		for _, e := range entries {
			if !strings.HasSuffix(e.Name(), "-wal") {
				continue
			}
			if info, err := e.Info(); err == nil && info.Size() > 0 {
				journals = append(journals, path.Join(dir, e.Name()))
			}
		}
	}
	return journals
}

// isPartOfDataset reports whether a path is directly in a dataset, like the linked subtables of a measurement set.
func isPartOfDataset(work fs.FS, p string) bool {
	return delivery.IsDataset(func(name string) bool {
		_, err := fs.Lstat(work, path.Join(path.Dir(p), name))
		return err == nil
	})
}

func hasWrittenFile(work fs.FS, dir string, isUnchanged map[string]bool) (found bool) {
	_ = fs.WalkDir(work, dir, func(p string, e fs.DirEntry, err error) error { // MatchOutputs names what is unreadable
		if err == nil && !e.IsDir() && !isUnchanged[p] && e.Name() != delivery.TableLock {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// isUnwritten compares the time, because a file that was written with the same content is a result. It also compares
// the content, because programs can set times. Only an open file has a current time on NFS.
func isUnwritten(ctx context.Context, work fs.FS, f script.File, placed time.Time) bool {
	file, err := work.Open(f.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	return err == nil && (placed.IsZero() || info.ModTime().Before(placed.Add(-workspace.WrittenGap))) &&
		staging.CopyVerified(ctx, io.Discard, file.(*os.File), f.SHA256) == nil
}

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
func reportRemoved(e *workspace.Ended, folder script.Folder, directory string, removed []string) {
	var quoted []string
	for _, p := range removed {
		if !filelist.IsFolder(p) {
			quoted = append(quoted, strconv.Quote(script.ResultPath(directory, p)))
		}
	}
	e.Notes.ListAs(siteapi.NoteRemoved, siteapi.RemovedNotePrefix, quoted, "")
	if !e.Dir.HasStarted() { // the files may never have arrived
		return
	}

	var stored []string
	for _, f := range folder {
		stored = append(stored, f.Path)
	}
	e.Removed = script.NewIndex(directory, stored).Subset(removed)
}

func setOf(paths []string) map[string]bool {
	set := make(map[string]bool, len(paths))
	for _, p := range paths {
		set[p] = true
	}
	return set
}
