package project

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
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
	isGiven := map[string]bool{}
	for _, p := range unchanged {
		isGiven[p] = true
	}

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
