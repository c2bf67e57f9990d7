package delivery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/failpoint"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file carries out a plan. Each step is one rename, and no rename replaces a file.

// errOvertaken means that another program has written a file between the decision and the action.
var errOvertaken = errors.New("another program keeps changing the file")

// maxTries is how often a unit is planned again after it has changed.
const maxTries = 10

func (r *run) apply(plan []Action) error {
	endTurn, err := takeTurn(r.ctx, r.Turns, r.Waiting)
	if err != nil {
		return err
	}
	defer endTurn()

	r.times = timesOf(r.Files, r.Started, time.Now())
	isRemoval := func(a Action) bool { return a.Outcome == Removed || a.Outcome == MovedAway }
	others := slices.DeleteFunc(slices.Clone(plan), isRemoval)
	if err := r.applyActions(plan[:len(plan)-len(others)], maxTries); err != nil {
		return err
	}
	r.removeEmptyDirs()
	if err := r.applyActions(r.putNewDirs(others), maxTries); err != nil {
		return err
	}

	planned := unitsOf(plan)
	for _, dir := range r.Folders {
		if planned.Of(dir).Kind.IsDir() {
			continue
		}
		if _, err := r.makeDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// putNewDirs delivers each directory that is new in Dir with one rename. It returns the remaining actions.
func (r *run) putNewDirs(plan []Action) (rest []Action) {
	byTop := map[string][]Action{}
	for _, a := range plan {
		top, _, _ := strings.Cut(a.Path, "/")
		byTop[top] = append(byTop[top], a)
	}

	isPlaced := map[string]bool{}
	for top, actions := range byTop {
		isNew := r.isOutputDir(top) && all(actions, func(a Action) bool { return a.Outcome == Written && a.Same == nil })
		if !isNew || !isGone(r.local(top)) {
			continue
		}
		for _, a := range actions {
			r.dress(a)
		}
		isPlaced[top] = os.Rename(r.staged(top), r.local(top)) == nil // otherwise each unit gets its turn
	}

	for _, a := range plan {
		if top, _, _ := strings.Cut(a.Path, "/"); isPlaced[top] {
			r.notePlaced(Written, a.Missing)
		} else {
			rest = append(rest, a)
		}
	}
	return rest
}

func (r *run) applyActions(plan []Action, tries int) error {
	for _, a := range plan {
		err := r.applyAction(a, tries)
		if err != nil && tries == maxTries {
			return fmt.Errorf("write %s: %w", r.local(a.Path), err)
		}
		if err != nil {
			return err
		}
		failpoint.Here("delivery-after-file")
	}
	return nil
}

// applyAction looks at a unit again, and carries out the action if it is still the right one.
func (r *run) applyAction(a Action, tries int) error {
	plan := r.plan(a.paths())
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	err := errOvertaken
	if len(plan) == 1 && reflect.DeepEqual(plan[0], a) && !r.isPartlyStaged[a.Path] {
		err = r.carryOut(a)
		if !errors.Is(err, errOvertaken) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		plan = r.plan(a.paths())
	}
	if tries == 0 {
		return err
	}

	for _, p := range a.Kept {
		_ = os.Remove(r.staged(p)) // the new plan copies those that still exist
	}
	if err := r.stage(plan); err != nil {
		return err
	}
	return r.applyActions(plan, tries-1)
}

func (r *run) carryOut(a Action) error {
	switch a.Outcome {
	case KeptChanged:
		r.tell(KeptChanged, r.local(a.Path))
		return nil
	case Removed, MovedAway:
		return r.backUp(a, r.local(a.Path))
	case BackedUp, Superseded:
		return r.replace(a)
	}

	r.dress(a)
	dir, err := r.makeDir(path.Dir(a.Path))
	if err != nil {
		return err
	}
	if dir != path.Dir(a.Path) || a.Outcome == BesideEdited || a.Outcome == BesideProtected {
		return r.putBeside(a, path.Join(dir, path.Base(a.Path)))
	}
	if err := r.put(a, a.Missing, r.local(a.Path)); err != nil {
		return err
	}
	r.touch(a.Same)
	r.notePlaced(Written, a.Missing)
	return nil
}

// replace moves a unit to the backup, and puts its new version there. A link to a dataset stays a link.
func (r *run) replace(a Action) error {
	r.dress(a)
	place := r.local(a.Path)
	if a.Kind.IsDir() && slices.Contains(a.Same, a.Path) {
		place = WithoutLinks(place)
	}
	if err := r.backUp(a, place); err != nil {
		return err
	}
	if err := r.put(a, slices.Concat(a.outputs(), a.Kept), place); err != nil {
		return err
	}

	r.touch(a.Same)
	r.notePlaced(Written, slices.Concat(a.Changed, a.Missing))
	for _, p := range r.LeftOut {
		if strings.HasPrefix(p, a.Path+"/") && !isGone(r.local(p)) {
			r.tell(Leftover, r.local(p))
		}
	}
	return nil
}

// put moves staged paths of a unit to their free names below a place. A database comes after its journals.
func (r *run) put(a Action, paths []string, place string) error {
	if a.Kind.IsDir() && slices.Contains(paths, a.Path) {
		return moveDir(r.staged(a.Path), place)
	}

	for _, p := range slices.Backward(slices.Sorted(slices.Values(paths))) {
		to := place + filepath.FromSlash(p[len(a.Path):])
		if r.isOutputDir(p) {
			if err := os.MkdirAll(to, 0o777); err != nil {
				return err
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
			return err
		}
		if err := moveFile(r.staged(p), to); err != nil {
			return err
		}
		delete(r.fetched, p)
	}
	return nil
}

// putBeside gives the job's version of a unit the first name that is free, or that has this version already.
func (r *run) putBeside(a Action, wanted string) error {
	for n := 0; ; n++ {
		other := wanted
		if n > 0 {
			other = numbered(wanted, "."+r.Job, n)
		}
		isThere := all(a.outputs(), func(p string) bool {
			return r.files[p] == nil || r.isIdentical(r.files[p], r.look(other+p[len(a.Path):]))
		})
		isFree := all(withJournals(other), func(p string) bool { return r.look(p) == nil })
		if other == a.Path || !isThere && !isFree {
			continue
		}

		if isFree {
			if err := r.put(a, a.outputs(), r.local(other)); err != nil {
				return err
			}
		}
		if a.Outcome == Written {
			a.Outcome = BesideProtected
		}
		r.tell(a.Outcome, r.local(other))
		return nil
	}
}

// numbered puts a suffix before the extension of a path, and from 2 on also the number.
func numbered(p, suffix string, n int) string {
	if n > 1 {
		suffix += "-" + strconv.Itoa(n)
	}
	return path.Join(path.Dir(p), filelist.WithSuffix(path.Base(p), suffix))
}

// makeDir creates a directory, and returns its path. That is another one if a file of the user is in the way.
func (r *run) makeDir(dir string) (string, error) {
	if isDir(r.local(dir)) || dir == "." {
		return dir, nil
	}
	parent, err := r.makeDir(path.Dir(dir))
	if err != nil {
		return "", err
	}

	wanted := path.Join(parent, path.Base(dir))
	made := wanted
	for n := 1; !isDir(r.local(made)); n++ {
		err := os.Mkdir(r.local(made), 0o777)
		switch {
		case err == nil || isDir(r.local(made)):
		case errors.Is(err, fs.ErrExist):
			made = numbered(wanted, "."+r.Job, n)
		default:
			return "", err
		}
	}
	return made, nil
}

// removeEmptyDirs removes the directories that the job has removed, unless they still have files.
func (r *run) removeEmptyDirs() {
	for _, p := range slices.Backward(slices.Sorted(slices.Values(r.Removed))) {
		local := r.local(p)
		if r.given(p).IsDir && !r.isOutputDir(p) && isRealDir(local) && WithoutLinks(local) == local {
			_ = os.Remove(local)
		}
	}
}

func (r *run) notePlaced(o Outcome, paths []string) {
	for _, p := range paths {
		f := r.files[p]
		if f == nil {
			continue
		}
		r.report.Placed[f] = o
		if o == Written || !f.IsRepeat && f.Change != siteapi.PassedOn {
			r.tell(o, r.local(p))
		}
	}
}
