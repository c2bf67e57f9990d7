package scheduler

import (
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/queuestatus"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// outlook is what a job can expect at a site that accepts it.
type outlook struct {
	Start string              // userapi.StartNow …
	Queue *queuestatus.Status // in which the job would wait; nil without a report
	Free  siteapi.Capacity    // the part of the site's offer that is idle

	isAtLimit bool // the site's offer has no room for the job, whatever is idle
}

func (s *Scheduler) outlookAt(needs *shape.Needs, site *shape.Site) outlook {
	poll := site.Poll
	o := outlook{Start: userapi.StartUnknown, Free: poll.Free}
	if report := needs.QueueAt(site); report != nil {
		if !report.IsBlocked(needs.Demand().Size(needs.RunLimit)) { // then the blocks of other jobs do not matter
			report = new(*report)
			report.Blocked = nil
		}

		age := s.cfg.Presence.ReportAge(site.Name)
		o.Queue = new(queuestatus.Of(report, age))
		o.Free = queuestatus.FreeRoom(poll.Free, []siteapi.BatchQueue{*report}, age)

		switch now, soon := report.Places(needs.Demand(), needs.RunLimit); {
		case now > 0 && o.Queue.State == queuestatus.Free:
			o.Start = userapi.StartNow
		case soon > 0:
			o.Start = userapi.StartSoon
		case o.Queue.State != queuestatus.Unknown:
			o.Start = userapi.StartLater
		}
	}

	if !needs.Capacity().Fits(poll.Free, poll.Total) {
		o.Start = userapi.StartLater
		o.isAtLimit = true
	}
	return o
}

// BatchWait returns for how long a job has been in the batch queue of its site, and whether it waits there.
func (s *Scheduler) BatchWait(j *state.Job) (wait time.Duration, isWaiting bool) {
	if !j.AttemptOpen {
		return 0, false
	}
	a := s.newestAttempt(j)
	if a.GetState() != state.AttemptSubmitted {
		return 0, false
	}

	stages := state.Stages(j, []*state.Attempt{a})[0]
	since := time.UnixMicro(stages[len(stages)-1].FromUs)
	return max(0, s.cfg.Now().Sub(since)), true
}

// newestAttempt returns nil if the job has no attempt that can be read. An explanation is true without it.
func (s *Scheduler) newestAttempt(j *state.Job) (a *state.Attempt) {
	err := s.cfg.State.View(func(v *state.View) (err error) {
		a, err = v.Attempt(j.Id, j.Epoch)
		return err
	})
	if err != nil {
		return nil
	}
	return a
}
