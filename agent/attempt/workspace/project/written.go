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
	passedOn  []string // untouched, but in a unit that the script has changed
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
	if d.Script.Stdout != "" {
		saveStdout(e, d.Script)
		delete(untouched, d.Script.Stdout)
	}

	err = e.ReadWork(d, func(work definition.WorkFolder, _ definition.Values) {
		c.Unchanged, c.passedOn = unchanged(ctx, e, work, c.Given, d.Script.Directory, untouched)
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
	c.markChanges(all)
	countPassedOn(e, c.bundle, c.Given, all)
	noteNamesOfNest(e, all)
	all = leaveAtSite(ctx, e, d, c.Given, all)
	if d.Reproduction == nil {
		all = withHomeArchive(ctx, e, all)
	}
	return workspace.Collected{Files: all, Missing: found.Missing}, context.Cause(ctx)
}

// markChanges tells the client which results the script has written, because equal content does not show that.
func (c *Compared) markChanges(all []job.Output) {
	isPassedOn := setOf(c.passedOn)
	for i, f := range all {
		switch {
		case filelist.IsFolder(f.Path):
		case isPassedOn[f.LocalPath()]:
			all[i].Change = siteapi.PassedOn
		default:
			all[i].Change = siteapi.Written
		}
	}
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
			for _, p := range []string{path.Dir(l.Path), l.Path} {
				info, err := work.Lstat(p)
				if err == nil && isLocked(info) && work.Chmod(p, readable(info)) == nil {
					hasUnlocked = true
				}
			}
		}
	}
	return hasUnlocked
}

func isLocked(info fs.FileInfo) bool {
	return info.Mode()&0o400 == 0 || info.IsDir() && info.Mode()&0o100 == 0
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

// unchanged returns definition.WorkFolder.Unchanged, and notes what the script has removed. A unit with any change is a
// result as a whole, because only then is it complete in another directory. Its untouched files are passed on.
func unchanged(
	ctx context.Context, e *workspace.Ended, found definition.WorkFolder, folder script.Folder, directory string, untouched map[string]bool,
) (paths, passedOn []string) {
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
	changed := changedUnits(work, slices.Concat(folder, chained), directory, isUnchanged, removed)
	isInChanged := func(p string) bool { return changed.Of(p).Kind != delivery.Single }
	reportRemoved(e, folder, directory, slices.Concat(removed, removedDirs), isInChanged)
	passedOn = slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return !isInChanged(p) })
	return slices.DeleteFunc(paths, isInChanged), passedOn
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

// changedUnits returns the datasets and databases that have received files, and in which a file was written or removed.
func changedUnits(work fs.FS, folder script.Folder, directory string, isUnchanged map[string]bool, removed []string) delivery.Units {
	isRemoved := setOf(removed)
	files := newFiles(work, folder)
	for _, f := range folder {
		if !isRemoved[f.Path] || delivery.DatabaseOf(f.Path) != "" { // a removed journal has changed its database
			files = append(files, f.Path)
		}
	}
	units := delivery.FindUnits(files)
	maps.DeleteFunc(units, func(dir string, _ delivery.Kind) bool { return script.IsFrame(directory, dir) })

	changed := delivery.Units{}
	for _, p := range slices.Concat(files, removed) {
		if unit := units.Of(p); !isUnchanged[p] && path.Base(p) != delivery.TableLock {
			changed[unit.Path] = unit.Kind
		}
	}
	for dir, kind := range units {
		if kind.IsDir() && units.Of(dir).Path == dir && hasWrittenFile(work, dir, isUnchanged) {
			changed[dir] = kind
		}
	}
	return changed
}

// newFiles returns the files that a script has added to the directories that it got. They can make a directory a
// dataset. Of the journals, only a write-ahead log can have new rows while its database is unchanged.
func newFiles(work fs.FS, folder script.Folder) (files []string) {
	isKnown, dirs := map[string]bool{}, map[string]bool{}
	for _, f := range folder {
		isKnown[f.Path] = true
		for dir := path.Dir(f.Path); !dirs[dir]; dir = path.Dir(dir) {
			dirs[dir] = true
		}
	}

	for dir := range dirs {
		entries, _ := fs.ReadDir(work, dir) // MatchOutputs names what is unreadable
		for _, e := range entries {
			p := path.Join(dir, e.Name())
			if !e.IsDir() && !isKnown[p] && (delivery.DatabaseOf(p) == "" || hasRows(work, p)) {
				files = append(files, p)
			}
		}
	}
	return files
}

func hasRows(work fs.FS, journal string) bool {
	info, err := fs.Lstat(work, journal)
	isLog := err == nil && info.Size() > 0 && strings.HasSuffix(journal, "-wal")
	return isLog && delivery.IsDatabase(work, delivery.DatabaseOf(journal))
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

// reportRemoved records what a script has removed: as a note for people, and as a bitmap for the client. The note
// leaves out the files of units that are results, because their old version does not stay.
func reportRemoved(e *workspace.Ended, folder script.Folder, directory string, removed []string, isInResult func(string) bool) {
	var quoted []string
	for _, p := range removed {
		if !filelist.IsFolder(p) && !isInResult(p) {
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
