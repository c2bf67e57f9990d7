package jobs

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
)

// ErrFilesGone means that a request names files that its user has not sent, or that have been released since.
var ErrFilesGone = errors.New("the server is missing a file that the request refers to: it was not uploaded, or " +
	"has changed or expired")

// HasFile reports whether the sweep with an id holds a file, and whether the file is an input or a result of an owner.
func HasFile(v *state.View, sweep, owner string, f content.File) (isHeld, isOwned bool, err error) {
	if !ids.ValidSHA256(f.SHA256) {
		return false, false, fmt.Errorf("%w: %.80q is not a SHA-256", command.ErrInvalid, f.SHA256)
	}
	stored, err := v.Content(f.SHA256)
	if errors.Is(err, state.ErrNotFound) || err == nil && (stored.Size != f.Size || stored.AtSite) {
		return false, false, nil
	}
	if err != nil {
		return false, false, err
	}
	if isHeld, err = v.SweepHolds(sweep, f.SHA256); err != nil {
		return false, false, err
	}
	isOwned, err = v.OwnsFile(owner, f.Size, f.SHA256)
	return isHeld, isOwned || f.Size == 0 && stored.Refs > 0, err // empty files do not count for anybody
}

// TakeFolder is PutFolder for a folder whose files were sent before, as those of a sweep with a name. A hash alone gives
// no access: each file must be held under that name, or be an input of the user, as for a sweep.
func (u *Uploads) TakeFolder(ctx context.Context, holder string, list filelist.List) error {
	if u.listed += len(list); u.listed > maxListed {
		return errTooManyListed
	}
	whole := content.File{SHA256: list.Hash(), Size: list.Size() + int64(list.TextSize())}
	mayTakeAny := u.service.cfg.Guard.FindsOwnFiles(u.principal)
	err := u.service.view(ctx, func(v *state.View) error {
		// Another submit of the same folder may have released the files.
		ownsFolder, err := v.OwnsInput(u.owner, whole.Size, whole.SHA256)
		if err != nil {
			return err
		}
		sweep, err := v.SweepNamed(u.owner, holder)
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		}
		for _, e := range list {
			if filelist.IsFolder(e.Path) {
				continue
			}
			isHeld, isOwned, err := HasFile(v, sweep.GetId(), u.owner, content.File{SHA256: e.SHA256, Size: e.Size})
			if err != nil {
				return err
			}
			isOwned = isOwned || ownsFolder && v.IsFolderInUse(whole.SHA256) && hasSize(v, e)
			if (!isHeld || sweep.GetGeneration() > 0) && (!isOwned || !mayTakeAny) {
				return fmt.Errorf("%w, such as %.200q", ErrFilesGone, e.Path)
			}
			u.holds = append(u.holds, u.service.cfg.Files.Hold(e.SHA256))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return u.count(whole)
}

func hasSize(v *state.View, e filelist.Entry) bool {
	stored, err := v.Content(e.SHA256)
	return err == nil && stored.Size == e.Size
}
