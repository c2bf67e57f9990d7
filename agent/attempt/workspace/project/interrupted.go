package project

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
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
	epoch uint64
	dir   jobdir.Dir
	workspace.Prepared
}

// findInterrupted returns nil if the script starts afresh.
func (c *Copy) findInterrupted(d *definition.Definition) *interrupted {
	if d.Checkpoint != nil || d.Reproduction != nil || !ids.IsPersonal(c.Site) {
		return nil
	}
	for epoch := c.Lease.Epoch - 1; epoch > 0; epoch-- {
		ref := siteapi.AttemptRef{Job: c.Lease.Job, Epoch: epoch}
		dir := jobdir.Of(c.WorkFolder, ref)
		if !dir.HasStarted() {
			continue
		}

		prepared := c.Attempts.PreparedOf(ref)
		if prepared.Nest != scriptNest(d.Script) || hasEndedByItself(dir) {
			return nil
		}
		if _, err := os.Stat(filepath.Join(dir.Work(), prepared.Nest)); err != nil { // its owner has taken the files
			return nil
		}
		return &interrupted{epoch: epoch, dir: dir, Prepared: prepared}
	}
	return nil
}

// hasEndedByItself reports whether the script has done all its work, which it must not do to its own outputs again.
func hasEndedByItself(dir jobdir.Dir) bool {
	exit, err := batch.ReadExit(dir.Meta())
	return err == nil && (exit.Error != "" || exit.Cause == batch.Exited && exit.Signal() == 0)
}

// continueInterrupted ends the preparation of a script that finds the files of an earlier attempt.
func (c *Copy) continueInterrupted(ctx context.Context, described *workspace.Described, earlier *interrupted) (*workspace.Ready, error) {
	r, err := described.SetTimes(earlier.InputTime) // its outputs must stay newer
	if err != nil {
		return nil, err
	}
	if err := spreadAbove(r); err != nil {
		return nil, job.PreparationFailure(err)
	}

	r.Interrupted = new(c.reportOf(ctx, earlier.dir)) // before the agent itself reads these files
	err = repeatChanges(ctx, r, earlier)
	return r, cmp.Or(context.Cause(ctx), job.PreparationFailure(err))
}

// repeatChanges repeats in the prepared working directory what the earlier attempt has written and removed.
func repeatChanges(ctx context.Context, r *workspace.Ready, earlier *interrupted) error {
	before := filepath.Join(earlier.dir.Work(), earlier.Nest)
	isAbsent := func(p string) bool {
		_, err := os.Lstat(filepath.Join(before, p))
		return errors.Is(err, fs.ErrNotExist)
	}
	for _, f := range r.Inputs.Folder {
		placed := script.ResultPath("", f.Path) // the file is at f.Path again if collectAbove has run
		if !isAbsent(f.Path) || !isAbsent(placed) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(r.Work(), placed)); err != nil {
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
		return filepath.Join(r.Work(), stored)
	})
	if err != nil {
		return err
	}
	err = copyChanges(ctx, earlier.dir.Home(), func(from string) string {
		return r.Dir.Home() + strings.TrimPrefix(from, earlier.dir.Home())
	})
	if err != nil {
		return err
	}

	r.Notes.AddAs(siteapi.NoteDoubt, "attempt %d was interrupted, and the script was restarted with the files that it "+
		"had written until then", earlier.epoch)
	return nil
}

// copyChanges copies everything below a directory to its target, if it has one and differs from it.
func copyChanges(ctx context.Context, dir string, target func(from string) string) error {
	dirTimes := map[string]time.Time{}
	err := filepath.Walk(dir, func(from string, info fs.FileInfo, err error) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if to := target(from); err == nil && to != "" {
			err = copyChange(from, to, info)
			if err == nil && info.IsDir() {
				dirTimes[to] = info.ModTime()
			}
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the script could not read it either
			return nil
		}
		return err
	})

	for to, modified := range dirTimes {
		err = errors.Join(err, os.Chtimes(to, time.Now(), modified))
	}
	return err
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
		return CopyWithTime(from, to, info)
	}
	return nil
}

// CopyWithTime copies a regular file to a new one, with its mode and time.
func CopyWithTime(from, to string, info fs.FileInfo) error {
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
