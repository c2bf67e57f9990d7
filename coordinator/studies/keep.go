package studies

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Quota returns how many bytes the files of p may have, or 0.
func (s *Service) Quota(p auth.Principal) int64 {
	_, limit := s.Accounts.Limits(p.Owner())
	return limit
}

// Keep keeps the files of all jobs of a study at least until a time, as far as p and their codes allow that.
func (s *Service) Keep(ctx context.Context, p auth.Principal, k userapi.KeepStudy) (*userapi.KeptStudy, error) {
	w, err := s.Open(ctx, p, k.ID)
	if err != nil {
		return nil, err
	}
	if k.Until = k.Until.Truncate(time.Second); k.Until.Before(s.WallClock()) {
		return nil, fmt.Errorf(`%w: "until" must be in the future`, command.ErrInvalid)
	}
	own, foreign, err := w.expiringBefore(k.Until)
	kept := &userapi.KeptStudy{Changed: len(own), Bytes: w.Bytes, LimitBytes: s.Quota(p)}
	if err == nil && !k.DryRun && len(own) > 0 {
		w, err = s.extend(ctx, p, k, own)
	}
	if err != nil {
		return nil, err
	}
	if foreign > 0 {
		w.warn("jobs that expire earlier, because you or your token may not change them: %d", foreign)
	}
	if w.staying > 0 {
		w.warn("results that exist only at their sites, and will be deleted there unless you download them: %d", w.staying)
	}
	kept.Expires, kept.Warnings = w.Expires, w.Warnings
	return kept, nil
}

// extend changes some jobs, and returns the study as it is then.
func (s *Service) extend(ctx context.Context, p auth.Principal, k userapi.KeepStudy, own []string) (*Study, error) {
	const atOnce = 32 // they share the syncs of the log
	changes, inner := errgroup.WithContext(ctx)
	changes.SetLimit(atOnce)
	for i := 0; i < len(own) && inner.Err() == nil; i++ {
		changes.Go(func() error {
			_, err := command.Do(inner, s.Log, p.Command(&command.UpdateJob{Id: own[i], DestructionUs: new(k.Until.UnixMicro())}))
			return err
		})
	}
	if err := changes.Wait(); err != nil {
		return nil, err
	}
	w, err := s.Open(ctx, p, k.ID)
	if err != nil {
		return nil, err
	}
	if own, _, err = w.expiringBefore(k.Until.Add(-24 * time.Hour)); len(own) > 0 {
		w.warn("the codes of %s do not allow keeping files that long; export a crate to keep all files permanently", study.Count(len(own), "job"))
	}
	return w, err
}

// expiringBefore returns the jobs that the caller can keep longer, and the number of the others.
func (w *Study) expiringBefore(until time.Time) (own []string, foreign int, _ error) {
	err := w.State.View(func(v *state.View) error {
		for _, id := range w.queue {
			switch j, err := v.JobOrDeleted(id); {
			case w.stepBy[id] == nil:
			case err != nil:
				return err
			case j.Deleted || uws.Phase(j.Phase) == uws.Archived || j.DestructionUs == 0 || j.DestructionUs >= until.UnixMicro():
			case w.Guard.Allow(w.caller, auth.ChangeJob, auth.Job(j)) != nil:
				foreign++
			default:
				own = append(own, id)
			}
		}
		return nil
	})
	return own, foreign, err
}
