package jobs

import (
	"cmp"
	"context"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/meter"
	"consort/shared/progress"
	"consort/shared/uws"
)

// Progress returns what the code of a job reports while it runs. The caller has checked that p may read the job.
// It must not be used inside a view of the state.
func (s *Service) Progress(p auth.Principal, j *state.Job) progress.Report {
	report := s.cfg.Progress.Of(j)
	if report.Text != "" && s.hidesProgressText(p, j) {
		report.Text = ""
	}
	return report
}

// WaitForVersion returns when a job has another version than this one or new progress, or after timeout (at most
// MaxWait). With the version 0, it waits until the job has ended or is HELD. It fails like Wait.
func (s *Service) WaitForVersion(
	ctx context.Context, p auth.Principal, id string, version uint64, timeout time.Duration,
) error {
	var first *progress.Report
	return s.WaitUntil(ctx, p, id, timeout, func() (bool, error) {
		j, err := s.Head(ctx, p, "", id)
		if version != 0 {
			report := s.Progress(p, j)
			first = cmp.Or(first, &report)
			return j.GetVersion() != version || !first.Equal(report), err
		}
		return uws.Phase(j.GetPhase()).Settled(), err
	})
}

// WaitUntil calls done after each event of a job or sweep, until it returns true or an error, or until timeout (at most
// MaxWait). It fails with ErrBusy if too many requests of p wait.
func (s *Service) WaitUntil(
	ctx context.Context, p auth.Principal, id string, timeout time.Duration, done func() (bool, error),
) error {
	if !s.waiters.enter(p.Owner()) {
		return ErrBusy
	}
	defer s.waiters.leave(p.Owner())
	meter.From(ctx).ReleaseAll()
	sub := s.cfg.Hub.Subscribe(watch.Job(id))
	defer sub.Close()

	timer := time.NewTimer(min(timeout, MaxWait))
	defer timer.Stop()
	for {
		if isDone, err := done(); isDone || err != nil || sub.Closed() {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return nil
		case <-sub.C():
		}
	}
}
