package delivery

import (
	"io"
	"os"
	"slices"
	"time"

	"consort/shared/definition"
)

// This file gives the outputs their times and modes. Errors are ignored, because not all file systems have them.

// dress prepares the staged outputs of a unit.
func (r *run) dress(a Action) {
	if r.IsPlain {
		return
	}
	for _, p := range slices.Concat(a.toFetch(), a.toCopy()) {
		f := r.files[p]
		old, err := os.Lstat(r.local(p))
		switch {
		case err == nil && old.IsDir() && r.isOutputDir(p):
			_ = os.Chmod(r.staged(p), old.Mode()|0o700)
		case f == nil:
		case err == nil && old.Mode().IsRegular() && !isReadOnly(old):
			_ = os.Chmod(r.staged(p), old.Mode().Perm())
		default:
			makeProgramExecutable(r.staged(p))
		}
		if f != nil {
			_ = os.Chtimes(r.staged(p), time.Now(), r.times[f])
		}
	}
}

// touch gives identical outputs their new times, as a local run would have done.
func (r *run) touch(paths []string) {
	r.notePlaced(Identical, paths)
	for _, p := range paths {
		if f := r.files[p]; f != nil && !f.IsRepeat && !r.IsPlain {
			_ = os.Chtimes(r.local(p), time.Now(), r.times[f])
		}
	}
}

func makeProgramExecutable(staged string) {
	f, err := os.Open(staged)
	if err != nil {
		return
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 4))
	if info, err := f.Stat(); err == nil && definition.IsProgram(start) {
		_ = f.Chmod(info.Mode() | info.Mode()&0o444>>2)
	}
}

// timesOf returns the modification times that files get here. These are the times of the site, unless its clock would
// make a file older than its inputs or newer than now. The order is always kept.
func timesOf(files []*File, started, now time.Time) map[*File]time.Time {
	const step = time.Microsecond
	timeOf := func(f *File) time.Time {
		if f.Modified.IsZero() {
			return now
		}
		return f.Modified
	}
	files = slices.Clone(files)
	slices.SortStableFunc(files, func(a, b *File) int { return timeOf(a).Compare(timeOf(b)) })

	times := make(map[*File]time.Time, len(files))
	for i, f := range files {
		earliest := started.Add(time.Duration(i) * step)
		latest := now.Add(-time.Duration(len(files)-1-i) * step)
		switch t := timeOf(f); {
		case i > 0 && t.Equal(timeOf(files[i-1])):
			times[f] = times[files[i-1]]
		case t.After(latest) || earliest.After(latest):
			times[f] = latest
		case t.Before(earliest):
			times[f] = earliest
		default:
			times[f] = t
		}
	}
	return times
}
