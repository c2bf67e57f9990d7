package delivery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"consort/shared/failpoint"
	"consort/shared/filelist"
)

// putAll gives the staged files their names, the oldest first.
func (r *run) putAll() error {
	for _, dir := range r.Folders {
		if _, err := r.makeDir(dir); err != nil {
			return err
		}
	}

	files, times := inOrder(r.Files, r.Started, time.Now())
	for i, f := range files {
		if err := context.Cause(r.ctx); err != nil {
			return err
		}
		if err := r.put(f, times[i]); err != nil {
			return fmt.Errorf("write %s: %w", f.Path, err)
		}
		failpoint.Here("delivery-after-file")
	}
	return nil
}

// inOrder sorts files by their modification times, and returns the times that they get here. These are the times of
// the site, unless its clock would make a file older than its inputs or newer than now. The order is always kept.
func inOrder(files []*File, started, now time.Time) ([]*File, []time.Time) {
	const step = time.Microsecond
	timeOf := func(f *File) time.Time {
		if f.Modified.IsZero() {
			return now
		}
		return f.Modified
	}
	files = slices.Clone(files)
	slices.SortStableFunc(files, func(a, b *File) int { return timeOf(a).Compare(timeOf(b)) })

	times := make([]time.Time, len(files))
	for i, f := range files {
		earliest := started.Add(time.Duration(i) * step)
		latest := now.Add(-time.Duration(len(files)-1-i) * step)
		switch t := timeOf(f); {
		case i > 0 && t.Equal(timeOf(files[i-1])):
			times[i] = times[i-1]
		case t.After(latest) || earliest.After(latest):
			times[i] = latest
		case t.Before(earliest):
			times[i] = earliest
		default:
			times[i] = t
		}
	}
	return files, times
}

// errOvertaken means that another program has written a file between the decision and the action.
var errOvertaken = errors.New("another program keeps changing the file")

func (r *run) put(f *File, modified time.Time) (err error) {
	const tries = 10
	for range tries {
		var dir string
		dir, err = r.makeDir(filepath.Dir(f.Path))
		if err != nil {
			return err
		}

		err = r.putAt(f, filepath.Join(dir, filepath.Base(f.Path)), modified)
		if !errors.Is(err, errOvertaken) && !hasVanished(dir, err) {
			break
		}
	}
	return err
}

func (r *run) putAt(f *File, path string, modified time.Time) error {
	old := r.look(path)
	action := r.fateOf(f, old)
	outcome := Written
	switch action {
	case keepIdentical:
		outcome = Identical
	case besideEdited:
		outcome = BesideEdited
		path, action = r.beside(f, path)
	case besideProtected:
		outcome = BesideProtected
		path, action = r.beside(f, path)
	}

	if action != keepIdentical {
		if err := r.write(f, path, old, action); err != nil {
			return err
		}
	}
	if action != keepIdentical || !r.isSupplement() {
		_ = os.Chtimes(path, time.Now(), modified) // an identical file may belong to another user
	}
	r.precious[path] = true // two paths of a job can be one here
	r.changed[filepath.Dir(path)] = true
	r.watch.add(path)
	r.tell(outcome, path)
	return nil
}

// beside returns the name for the job's version of a file that stays.
func (r *run) beside(f *File, path string) (string, fate) {
	for n := 1; ; n++ {
		other := numbered(path, "."+r.Job, n)
		old := r.look(other)
		if old == nil {
			return other, create
		}
		if r.isIdentical(f, old) {
			return other, keepIdentical
		}
	}
}

// numbered puts a suffix before the extension of a path, and from 2 on also the number.
func numbered(path, suffix string, n int) string {
	if n > 1 {
		suffix += "-" + strconv.Itoa(n)
	}
	return filepath.Join(filepath.Dir(path), filelist.WithSuffix(filepath.Base(path), suffix))
}

func (r *run) write(f *File, path string, old *existing, action fate) error {
	if !f.isFetched { // the file here was identical a moment ago
		if err := r.stage(f); err != nil {
			return err
		}
	}
	setMode(f.Staged, old)

	switch action {
	case overwrite:
		return moveFile(f.Staged, path, func(from, to string) error {
			if err := syncFile(from); err != nil { // or a power cut could leave neither version
				return err
			}
			if r.look(to) != old {
				return errOvertaken
			}
			return os.Rename(from, to)
		})
	case replace:
		if err := r.backUp(path, BackedUp); err != nil {
			return err
		}
	}
	return moveFile(f.Staged, path, renameIfFree)
}

// makeDir creates a directory, and returns its path. That is another one if a file of the user is in the way.
func (r *run) makeDir(dir string) (string, error) {
	if isDir(dir) || dir == filepath.Dir(dir) {
		return dir, nil
	}
	parent, err := r.makeDir(filepath.Dir(dir))
	if err != nil {
		return "", err
	}

	wanted := filepath.Join(parent, filepath.Base(dir))
	path := wanted
	for n := 1; !isDir(path); n++ {
		err := os.Mkdir(path, 0o777)
		switch {
		case err == nil && path != wanted:
			r.tell(BesideProtected, path)
		case err == nil || isDir(path):
		case errors.Is(err, fs.ErrExist):
			path = numbered(wanted, "."+r.Job, n)
		default:
			return "", err
		}
	}
	r.changed[parent] = true
	return path, nil
}
