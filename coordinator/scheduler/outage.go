package scheduler

import (
	"cmp"
	"strings"
	"time"

	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// Outage is a time in which all sites that could run a job are in a planned downtime or drained.
type Outage struct {
	Reason string    // names the sites, as Explain does
	Until  time.Time // when the first of the downtimes ends; zero: the sites are drained
}

// Outage returns the outage for which a job would wait, or nil. The job need not exist yet. A site that is busy, or has
// a fault, makes no outage: it may take the job at any moment.
func (s *Scheduler) Outage(j *jobs.Job) (*Outage, error) {
	needs := s.withCredentials(j.Needs())
	if s.explainRefusals(s.currentSurvey(), needs) == "" {
		return nil, nil
	}

	var closed []closedSite
	err := s.cfg.State.View(func(v *state.View) (err error) {
		closed, err = s.closedSites(v, needs)
		return err
	})
	if err != nil || len(closed) == 0 {
		return nil, err
	}

	outage := new(Outage)
	var texts []string
	for _, site := range closed {
		texts = append(texts, site.text)
		if !site.until.IsZero() && (outage.Until.IsZero() || site.until.Before(outage.Until)) {
			outage.Until = site.until
		}
	}
	outage.Reason = joinRefusals(texts[:min(len(texts), maxExplained)], len(texts))
	return outage, nil
}

// closedSite is a site that would run a job if it were not in a planned downtime or drained.
type closedSite struct {
	text  string
	until time.Time // zero: not known
}

// closedSites returns the sites that could run a job, if all of them are closed.
func (s *Scheduler) closedSites(v *state.View, needs *shape.Needs) (closed []closedSite, _ error) {
	records, err := v.Sites()
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		if record.RevokedUs > 0 {
			continue
		}
		rules, err := s.rulesOf(v, record.Name)
		if err != nil {
			return nil, err
		}
		poll := s.cfg.Sites.LastPoll(record.Name)
		site := shape.Site{Name: record.Name, Poll: cmp.Or(poll, new(siteapi.PollRequest))}
		s.applyRules(rules, &site)
		if poll != nil && needs.Refusal(afterPause(site)) != nil {
			continue
		}

		reason := needs.Refusal(&site)
		isPassing := reason != nil && reason.IsPassing()
		switch {
		case isPassing && reason.Rule == shape.RuleDowntime:
			found := closedSite{text: site.Name + ": " + reason.Text()}
			if next := record.DowntimesFrom(s.cfg.Now().UnixMicro()); len(next) > 0 {
				found.until = state.Time(next[0].EndUs)
			}
			closed = append(closed, found)
		case isPassing && (record.ClosedUs > 0 || isDrainedAtSite(site.Poll)):
			closed = append(closed, closedSite{text: site.Name + ": " + reason.Text()})
		case poll == nil && s.isAwaited(record), poll != nil && !s.isGone(record):
			return nil, nil // this site may still take the job
		}
	}
	return closed, nil
}

// isDrainedAtSite reports whether a site's administrator has drained it. An agent also drains itself for faults.
func isDrainedAtSite(p *siteapi.PollRequest) bool {
	return p.Drain && (p.Problem == "" || strings.HasPrefix(p.Problem, siteapi.ProblemDrained))
}
