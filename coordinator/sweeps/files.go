package sweeps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
)

// Requests name files by their SHA-256. A hash alone gives no access: the file must be an input of the owner already.

// Missing returns those files that p must upload before a submit under a name can use them.
func (s *Service) Missing(
	ctx context.Context, p auth.Principal, name string, files []content.File,
) ([]content.File, error) {
	if err := s.allowHold(p, name); err != nil {
		return nil, err
	}
	files, err := s.withoutOwnInputs(ctx, p, files)
	if err != nil {
		return nil, err
	}
	_, _, missing, err := s.sortFiles(ctx, p, p.Owner(), name, files)
	return missing, err
}

// withoutOwnInputs saves sortFiles the work for the files that p has used before. After an edit, these are nearly all.
func (s *Service) withoutOwnInputs(ctx context.Context, p auth.Principal, files []content.File) (rest []content.File, _ error) {
	if !s.cfg.Guard.FindsOwnFiles(p) {
		return files, nil
	}
	entries := make([]filelist.Entry, len(files))
	for i, f := range files {
		entries[i] = filelist.Entry{SHA256: f.SHA256, Size: f.Size}
	}

	err := s.view(ctx, func(v *state.View) error {
		owned, err := v.StoredInputs(p.Owner(), entries)
		for i, f := range files {
			if !owned[entries[i]] {
				rest = append(rest, f)
			}
		}
		return err
	})
	return rest, err
}

// sortFiles finds the files that a sweep does not hold: those that its owner has elsewhere, and the missing ones. id is
// that of the sweep, or a new one. Guests, and tokens that are limited to codes, get no files from elsewhere.
func (s *Service) sortFiles(
	ctx context.Context, p auth.Principal, owner, name string, files []content.File,
) (id string, owned, missing []content.File, err error) {
	err = s.view(ctx, func(v *state.View) error {
		r, err := v.SweepNamed(owner, name)
		if id = r.GetId(); errors.Is(err, state.ErrNotFound) {
			id = ids.NewSweep(s.cfg.WallClock())
		} else if err != nil {
			return err
		}
		for _, f := range files {
			isHeld, isOwned, err := jobs.HasFile(v, id, owner, f)
			switch {
			case err != nil:
				return err
			case isHeld && !r.Pass.GetRelease():
			case isOwned && s.cfg.Guard.FindsOwnFiles(p):
				owned = append(owned, f)
			default:
				missing = append(missing, f)
			}
		}
		return nil
	})
	return id, owned, missing, err
}

// Hold keeps files that p has just uploaded for the sweep with a name, which need not exist yet. They count for p's
// limit. Without a submit, they are released after a day.
func (s *Service) Hold(ctx context.Context, p auth.Principal, name string, files []content.File) error {
	if err := s.allowHold(p, name); err != nil {
		return err
	}
	_, err := whileChanged(ctx, func() (string, error) {
		to := &command.HoldSweepFiles{Id: ids.NewSweep(s.cfg.WallClock()), Owner: p.Owner(), Name: name}
		return s.hold(ctx, p, to, files)
	})
	return err
}

// Release ends Hold for a name under which no sweep was submitted. It is no error if nothing is held.
func (s *Service) Release(ctx context.Context, p auth.Principal, name string) error {
	if err := s.AllowSubmit(p); err != nil {
		return err
	}
	if !ids.ValidSweepName(name) {
		return errNoSweep(name)
	}
	var r *state.Sweep
	err := s.view(ctx, func(v *state.View) (err error) { r, err = v.SweepNamed(p.Owner(), name); return err })
	switch {
	case errors.Is(err, state.ErrNotFound):
		return nil
	case err != nil:
		return err
	case r.Generation > 0:
		return fmt.Errorf("%w: the sweep %s was already submitted, and still needs its files", command.ErrInvalid, name)
	}
	// An expiry, unlike a deletion, takes no jobs of a sweep that was submitted just now.
	_, err = command.Do(ctx, s.cfg.Log, p.Command(&command.ChangeSweep{Id: r.Id, ExpireUs: r.ExpiresUs}))
	return err
}

// hold returns the id of the sweep.
func (s *Service) hold(
	ctx context.Context, p auth.Principal, to *command.HoldSweepFiles, files []content.File,
) (string, error) {
	id := to.Id
	for some := range slices.Chunk(files, state.MaxHeldAtOnce) {
		body := &command.HoldSweepFiles{Id: id, Owner: to.Owner, Name: to.Name}
		for _, f := range some {
			body.Files = append(body.Files, &command.File{Sha256: f.SHA256, Size: f.Size})
		}
		result, err := command.Do(ctx, s.cfg.Log, p.Command(body))
		if err != nil {
			return "", err
		}
		id = result.Sweep
	}
	return id, nil
}

// holdOwned makes a sweep hold files, given with their names, and returns its id.
func (s *Service) holdOwned(
	ctx context.Context, p auth.Principal, owner, name string, files map[content.File]string,
) (string, error) {
	id, owned, missing, err := s.sortFiles(ctx, p, owner, name, slices.Collect(maps.Keys(files)))
	if err != nil {
		return "", err
	}
	if len(missing) > 0 {
		return "", fmt.Errorf("%w: the server does not have %s, such as %.200s; they were not uploaded, or have expired. "+
			"Submit the sweep again with its files", command.ErrInvalid, count(len(missing), "file"), files[missing[0]])
	}
	return s.hold(ctx, p, &command.HoldSweepFiles{Id: id, Owner: owner, Name: name}, owned)
}

// checkQuota refuses a dry run whose files the owner could not upload.
func (s *Service) checkQuota(ctx context.Context, p auth.Principal, n *saving) error {
	_, limit := s.cfg.Accounts.Limits(p.Owner())
	if limit == 0 || len(n.rows) == 0 {
		return nil
	}
	_, _, missing, err := s.sortFiles(ctx, p, p.Owner(), n.name, slices.Collect(maps.Keys(n.plan.files(n.rows))))
	if err != nil {
		return err
	}
	var added int64
	for _, f := range missing {
		added = min(added+f.Size, math.MaxInt64/2)
	}
	if n.old == nil {
		for i := range n.plan.Rows {
			added += int64(n.plan.Rows[i].size()) // less than the plan needs
		}
	}
	return s.cfg.State.View(func(v *state.View) error {
		used, err := v.Usage(p.Owner())
		if err != nil {
			return err
		}
		if used.Uploads > 0 && added <= limit { // an interrupted upload of these files is counted already
			return nil
		}
		if total := used.Bytes + added; added > 0 && total > limit {
			return fmt.Errorf("%w: %s", command.ErrOverLimit, used.OverLimitText(total, limit))
		}
		return nil
	})
}
