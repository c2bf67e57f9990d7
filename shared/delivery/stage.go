package delivery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/definition"
	"consort/shared/fileaccess"
)

// This file builds the new version of each unit in a staging directory, which has the same layout as Dir.

const stagingPrefix, stagingSuffix = definition.ReservedDir + "-", ".part"

// Staging returns the directory in which the delivery of a job into dir collects its files.
func Staging(dir, job string) string { return filepath.Join(dir, stagingPrefix+job+stagingSuffix) }

func (r *run) staging() string {
	if r.IsPlain { // "consort run --attach" would not continue it
		return filepath.Join(r.Dir, stagingPrefix+r.Job+".download")
	}
	return Staging(r.Dir, r.Job)
}

// UnfinishedJob returns the job whose delivery has left a directory with this name, or "".
func UnfinishedJob(name string) string {
	job, hasPrefix := strings.CutPrefix(name, stagingPrefix)
	job, hasSuffix := strings.CutSuffix(job, stagingSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return job
}

// stagedName turns "../fig/a" into "ID/1/fig/a". The ID depends on all outputs, so that an interrupted delivery of
// other files cannot add any to a staged directory.
func (r *run) stagedName(p string) string {
	levels := 0
	for ; strings.HasPrefix(p, "../"); p = p[len("../"):] {
		levels++
	}
	return r.stageID + "/" + strconv.Itoa(levels) + "/" + p
}

func (r *run) staged(p string) string { return filepath.Join(r.staging(), r.stagedName(p)) }

// toFetch returns the outputs whose content the action needs from the caller.
func (a Action) toFetch() []string {
	switch a.Outcome {
	case Written:
		return a.Missing
	case BackedUp, Superseded:
		return slices.Concat(a.Changed, a.Missing)
	case BesideEdited, BesideProtected:
		return a.outputs()
	}
	return nil
}

// toCopy returns the paths that the new version of a unit shares with the old one. Both get their own copy, because
// programs change such files in place. A database that is still open here also must not stay the same file.
func (a Action) toCopy() []string {
	if a.Outcome != BackedUp && a.Outcome != Superseded {
		return nil
	}
	return slices.Concat(a.Same, a.Kept)
}

// stage puts into the staging directory all that some actions need.
func (r *run) stage(plan []Action) error {
	if err := context.Cause(r.ctx); err != nil { // the comparisons may have been cut short
		return err
	}
	var needed []string
	for _, a := range plan {
		if a.Outcome == Refused {
			r.report.Refused = a
			return fmt.Errorf("%s: %w", r.local(a.Path), ErrRefused)
		}
		needed = append(needed, a.toFetch()...)
	}
	if len(needed) > 0 || slices.ContainsFunc(plan, func(a Action) bool { return len(a.toCopy()) > 0 }) {
		// A staged file can replace a private one, or one in a private directory.
		if err := os.Mkdir(r.staging(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if err := r.fetch(needed); err != nil {
		return err
	}

	r.times = timesOf(r.Files, r.Started, r.latestTime())
	for _, a := range plan {
		for _, p := range a.toCopy() {
			if err := context.Cause(r.ctx); err != nil {
				return err
			}
			if err := r.copyShared(p); err != nil {
				return fmt.Errorf("copy %s: %w", r.local(p), err)
			}
		}
		r.setModesAndTimes(a)
	}
	return nil
}

func (r *run) fetch(paths []string) error {
	var files []*File
	dirs := map[string]bool{}
	for _, p := range paths {
		switch f := r.result[p]; {
		case f.Role != IsFile:
			dirs[p] = true
		case !r.fetched[p]:
			dirs[path.Dir(p)] = true
			f.Staged = r.stagedName(p)
			files = append(files, f)
		}
	}
	for dir := range dirs {
		if err := os.MkdirAll(r.staged(dir+"/"), 0o777); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}

	if err := r.Fetch(r.staging(), files); err != nil {
		return err
	}
	for _, f := range files {
		r.fetched[f.Path] = true
	}
	return nil
}

func (r *run) copyShared(p string) error {
	from, to := r.local(p), r.staged(p)
	if r.result.isDir(p) || isRealDir(from) {
		return os.MkdirAll(to, 0o777)
	}

	copied := filepath.Join(r.staging(), "copy") // an interruption must leave nothing inside the unit
	_ = os.Remove(copied)
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	if err := copyEntry(from, copied); err != nil {
		return err
	}
	return os.Rename(copied, to)
}

// setModesAndTimes prepares the staged version of a unit. A path keeps its access, and a new path gets that of the
// unit.
func (r *run) setModesAndTimes(a Action) {
	for _, p := range slices.Concat(a.toFetch(), a.toCopy()) {
		staged := r.staged(p)
		if r.IsPlain && a.Outcome == Written {
			continue
		}
		if _, err := os.Readlink(staged); err == nil {
			continue
		}

		model := r.local(p)
		old, err := os.Stat(model)
		if err != nil && a.Kind != Single {
			model = r.modelInUnit(a, p)
			old, err = os.Stat(model)
		}
		if err == nil && (old.Mode().IsRegular() || old.IsDir()) && old.IsDir() == isRealDir(staged) {
			fileaccess.Copy(model, old, staged)
			if r.isLinkOutOfDir(a, p) { // the directories of its target may be private
				_ = os.Chmod(staged, old.Mode()&0o700|0o200)
			}
		} else if !r.IsPlain {
			makeProgramExecutable(staged)
		}
		if r.result.isFile(p) && !r.IsPlain {
			_ = os.Chtimes(staged, time.Now(), r.times[r.result[p]]) // not all file systems allow this
		}
	}
}

// isLinkOutOfDir reports whether a path is a link to something outside Dir, of which the delivery makes a copy.
func (r *run) isLinkOutOfDir(a Action, p string) bool {
	if _, err := os.Readlink(r.local(p)); err != nil || p == a.Path && slices.Contains(a.Same, p) {
		return false
	}
	return !strings.HasPrefix(WithoutLinks(r.local(p)), WithoutLinks(r.Dir)+string(filepath.Separator))
}

// modelInUnit returns an existing directory or file of a unit, whose access a new one gets, or "".
func (r *run) modelInUnit(a Action, p string) string {
	for _, existing := range [][]string{a.Same, a.Changed} {
		if i := slices.IndexFunc(existing, func(other string) bool { return r.result.isDir(other) == r.result.isDir(p) }); i >= 0 {
			return r.local(existing[i])
		}
	}
	return ""
}

// touch gives identical outputs their new times, as a local run would have done.
func (r *run) touch(paths []string) {
	r.notePlaced(Identical, paths)
	for _, p := range paths {
		if f := r.result[p]; f.Role == IsFile && !f.IsRepeat && !r.IsPlain {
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

// latestTime returns the latest modification time that an output may get.
func (d *Delivery) latestTime() time.Time {
	now := time.Now()
	if d.Edited.IsZero() || d.Edited.After(now) {
		return now
	}
	return d.Edited.Add(-time.Microsecond)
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
