package attempt

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// interrupted is an earlier attempt of a script at its owner's site that was stopped from outside, as by a node
// failure. The next attempt finds its files, as a job does that Slurm has requeued. It gets copies, because a process
// of the earlier attempt may still be writing.
//
// The agent and the script have the same account here, so plain paths are enough.
type interrupted struct {
	epoch     uint64
	dir       jobdir.Dir
	nest      string
	inputTime time.Time
}

// findInterrupted returns nil if the script starts afresh.
func (a *Attempt) findInterrupted(d *definition.Definition) *interrupted {
	if d.Script == nil || d.Reproduction != nil || !ids.IsPersonal(a.rt.Site) {
		return nil
	}
	if d.OwnSite().InPlace != nil || d.Checkpoint != nil {
		return nil
	}
	for epoch := a.Lease.Epoch - 1; epoch > 0; epoch-- {
		ref := siteapi.AttemptRef{Job: a.Lease.Job, Epoch: epoch}
		dir := jobdir.Of(a.rt.WorkFolder, ref)
		if !dir.HasStarted() {
			continue
		}

		entry, _ := readEntry(dir, ref)
		var data entryData
		if json.Unmarshal(entry.Data, &data) != nil || data.Nest != scriptNest(d.Script) || hasEndedByItself(dir) {
			return nil
		}
		if _, err := os.Stat(filepath.Join(dir.Work(), data.Nest)); err != nil { // its owner has taken the files
			return nil
		}
		return &interrupted{epoch: epoch, dir: dir, nest: data.Nest, inputTime: data.InputTime}
	}
	return nil
}

// hasEndedByItself reports whether the script has done all its work, which it must not do to its own outputs again.
func hasEndedByItself(dir jobdir.Dir) bool {
	exit, err := batch.ReadExit(dir.Meta())
	return err == nil && (exit.Error != "" || exit.Cause == batch.Exited && exit.Signal() == 0)
}

// continueFrom repeats in the prepared working directory what the earlier attempt has written and removed.
func (a *Attempt) continueFrom(ctx context.Context, earlier *interrupted, given script.Folder) error {
	if earlier == nil {
		return nil
	}
	before := filepath.Join(earlier.dir.Work(), earlier.nest)
	isAbsent := func(p string) bool {
		_, err := os.Lstat(filepath.Join(before, p))
		return errors.Is(err, fs.ErrNotExist)
	}
	for _, f := range given {
		placed := script.ResultPath("", f.Path) // the file is at f.Path again if collectAbove has run
		if !isAbsent(f.Path) || !isAbsent(placed) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(a.work(), placed)); err != nil {
			return err
		}
	}

	err := copyChanges(ctx, earlier.dir.Work(), func(from string) string {
		stored, _ := filepath.Rel(before, from) // both are absolute
		if script.IsAbove(stored) {
			stored = script.ResultPath("", stored)
		}
		if stored == script.AboveDir || stored == siteapi.HomePath {
			return ""
		}
		return filepath.Join(a.work(), stored)
	})
	if err != nil {
		return err
	}
	err = copyChanges(ctx, earlier.dir.Home(), func(from string) string {
		return a.Dir.Home() + strings.TrimPrefix(from, earlier.dir.Home())
	})
	if err != nil {
		return err
	}

	a.Notes.AddAs(siteapi.NoteDoubt, "attempt %d was interrupted, and the script was restarted with the files that it "+
		"had written until then", earlier.epoch)
	return nil
}

// copyChanges copies everything below a directory to its target, if it has one and differs from it.
func copyChanges(ctx context.Context, dir string, target func(from string) string) error {
	return filepath.Walk(dir, func(from string, info fs.FileInfo, err error) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if to := target(from); err == nil && to != "" {
			err = copyChange(from, to, info)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the script could not read it either
			return nil
		}
		return err
	})
}

func copyChange(from, to string, info fs.FileInfo) error {
	if old, err := os.Lstat(to); err == nil {
		isSame := old.Mode() == info.Mode() && old.Size() == info.Size() && old.ModTime().Equal(info.ModTime())
		if isSame || old.IsDir() && info.IsDir() {
			return nil
		}
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}

	switch info.Mode().Type() {
	case fs.ModeDir:
		return os.Mkdir(to, info.Mode().Perm()|0o700)
	case fs.ModeSymlink:
		link, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(link, to)
	case 0:
		return copyWithTime(from, to, info)
	}
	return nil
}

func copyWithTime(from, to string, info fs.FileInfo) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()

	copied, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, source)
	if err := errors.Join(err, copied.Close()); err != nil {
		return err
	}
	return os.Chtimes(to, time.Now(), info.ModTime())
}
