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

	"consort/shared/failpoint"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file carries out a plan. No rename replaces a file.

// errOvertaken means that another program has written a file between the decision and the action.
var errOvertaken = errors.New("another program keeps changing the file")

// apply fails with errOvertaken if the plan is not the right one any more.
func (r *run) apply(plan []Action) error {
	endTurn, err := TakeTurn(r.ctx, r.Turns, r.Waiting)
	if err != nil {
		return err
	}
	defer endTurn()

	if !r.isCurrent(plan) {
		return errOvertaken
	}
	rest, err := r.applyRemovals(plan)
	if err != nil {
		return err
	}

	isWhole := map[string]bool{} // a directory that is new in Dir takes one rename
	for _, a := range rest {
		top, _, _ := strings.Cut(a.Path, "/")
		if _, isTried := isWhole[top]; !isTried {
			isWhole[top] = r.result.isDir(top) && IsGone(r.local(top)) && os.Rename(r.staged(top), r.local(top)) == nil
		}
		if isWhole[top] {
			r.notePlaced(Written, a.Missing)
		} else if err := r.carryOut(a); err != nil {
			return fmt.Errorf("write %s: %w", r.local(a.Path), err)
		}
		failpoint.Here("delivery-after-file")
	}

	for _, dir := range r.Folders {
		if r.units.Of(dir).Kind.IsDir() {
			continue
		}
		if _, err := r.makeDir(dir); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) isCurrent(plan []Action) bool {
	return slices.EqualFunc(r.plan(), plan, func(a, b Action) bool { return reflect.DeepEqual(a, b) })
}

// applyRemovals returns the other actions. A name that has become free can change these.
func (r *run) applyRemovals(plan []Action) (rest []Action, _ error) {
	for _, a := range plan {
		if a.Outcome != Removed && a.Outcome != MovedAway {
			rest = append(rest, a)
		} else if err := r.backUp(a, r.local(a.Path)); err != nil {
			return nil, fmt.Errorf("move %s: %w", r.local(a.Path), err)
		}
	}

	for _, p := range slices.Backward(slices.Sorted(slices.Values(r.Removed))) {
		local := r.local(p)
		if r.given(p).IsDir && !r.result.isDir(p) && isRealDir(local) && WithoutLinks(local) == local {
			_ = os.Remove(local) // fails if the directory still has files
		}
	}
	if (len(rest) < len(plan) || len(r.Removed) > 0) && !r.isCurrent(rest) {
		return nil, errOvertaken
	}
	return rest, nil
}

func (r *run) carryOut(a Action) error {
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	switch a.Outcome {
	case KeptChanged:
		r.tell(KeptChanged, r.local(a.Path))
		return nil
	case BackedUp, Superseded:
		return r.replace(a)
	}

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
		if strings.HasPrefix(p, a.Path+"/") && !IsGone(r.local(p)) {
			r.tell(Leftover, r.local(p))
		}
	}
	return nil
}

// put moves staged paths of a unit to their free names below a place. A database comes after its journals.
func (r *run) put(a Action, paths []string, place string) error {
	for _, p := range paths {
		delete(r.fetched, p)
	}
	if a.Kind.IsDir() && slices.Contains(paths, a.Path) {
		if !IsGone(place) {
			return errOvertaken
		}
		return moveTree(r.staged(a.Path), place)
	}

	for _, p := range slices.Backward(slices.Sorted(slices.Values(paths))) {
		to := place + filepath.FromSlash(p[len(a.Path):])
		var err error
		if r.result.isDir(p) {
			err = os.MkdirAll(to, 0o777)
		} else if err = os.MkdirAll(filepath.Dir(to), 0o777); err == nil {
			err = moveFile(r.staged(p), to)
		}
		if err != nil {
			return err
		}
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
			return r.result.isDir(p) || r.isIdentical(r.result[p], r.look(other+p[len(a.Path):]))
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

func (r *run) notePlaced(o Outcome, paths []string) {
	for _, p := range paths {
		f := r.result[p]
		if f.Role != IsFile || r.report.Placed[f] != nothing {
			continue
		}
		r.report.Placed[f] = o
		if o == Written || !f.IsRepeat && f.Change != siteapi.PassedOn {
			r.tell(o, r.local(p))
		}
	}
}
