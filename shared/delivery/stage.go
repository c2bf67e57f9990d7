package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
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

// stagedName begins with the number of levels that a path is above Dir, so "../fig/a" becomes "up-1/fig/a".
func stagedName(p string) string {
	levels := 0
	for ; strings.HasPrefix(p, "../"); p = p[len("../"):] {
		levels++
	}
	return "up-" + strconv.Itoa(levels) + "/" + p
}

func (r *run) staged(p string) string { return filepath.Join(r.staging(), stagedName(p)) }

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

// stageAll is stage for a staging directory that an interrupted delivery may have left.
func (r *run) stageAll(plan []Action) error {
	isResumed := !isGone(r.staging())
	if isResumed {
		if err := r.tidy(plan, isOwn); err != nil { // Fetch continues its own unfinished files
			return err
		}
	}
	if err := r.stage(plan); err != nil || !isResumed {
		return err
	}
	return r.tidy(plan, func(string) bool { return false })
}

// tidy removes from the staging directory what would otherwise be delivered together with its directory.
func (r *run) tidy(plan []Action, isSpared func(name string) bool) error {
	wantsDir := map[string]bool{".": true}
	for _, a := range plan {
		for _, p := range slices.Concat(a.toFetch(), a.toCopy()) {
			wantsDir[stagedName(p)] = r.files[p] == nil && (r.isOutput(p) || isRealDir(r.local(p)))
			for dir := path.Dir(stagedName(p)); !wantsDir[dir]; dir = path.Dir(dir) {
				wantsDir[dir] = true
			}
		}
	}

	return fs.WalkDir(os.DirFS(r.staging()), ".", func(name string, e fs.DirEntry, err error) error {
		isDir, isWanted := wantsDir[name]
		if err != nil || isWanted && isDir == e.IsDir() || isSpared(e.Name()) {
			return err
		}
		if err := os.RemoveAll(filepath.Join(r.staging(), name)); err != nil || !e.IsDir() {
			return err
		}
		return fs.SkipDir
	})
}

// stage puts into the staging directory all that some actions need.
func (r *run) stage(plan []Action) error {
	if err := context.Cause(r.ctx); err != nil { // the comparisons may have been cut short
		return err
	}
	var needed []string
	for _, a := range plan {
		if a.Outcome == Refused {
			return &RefusedError{a, r.Dir}
		}
		needed = append(needed, a.toFetch()...)
	}
	if err := r.fetch(needed); err != nil {
		return err
	}

	for _, a := range plan {
		delete(r.isPartlyStaged, a.Path)
		for _, p := range a.toCopy() {
			err := r.copyShared(p)
			if errors.Is(err, fs.ErrNotExist) { // another program has just removed it
				r.isPartlyStaged[a.Path] = true
			} else if err != nil {
				return fmt.Errorf("copy %s: %w", r.local(p), err)
			}
		}
	}
	return nil
}

func (r *run) fetch(paths []string) error {
	var files []*File
	dirs := map[string]bool{}
	for _, p := range paths {
		switch f := r.files[p]; {
		case f == nil:
			dirs[p] = true
		case !r.fetched[p]:
			dirs[path.Dir(p)] = true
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
	if r.isOutputDir(p) || isRealDir(from) {
		return os.MkdirAll(to, 0o777)
	}
	if err := cmp.Or(context.Cause(r.ctx), os.MkdirAll(filepath.Dir(to), 0o777), os.RemoveAll(to)); err != nil {
		return err
	}
	if r.files[p] != nil {
		return copyFile(from, to)
	}
	return copyEntry(from, to)
}
