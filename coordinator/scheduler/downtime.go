package scheduler

import (
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/shape"
	"consort/coordinator/state"
)

// downtime is the next planned downtime of a site. The zero value is none.
type downtime struct {
	startUs int64
	text    string
}

func (s *Scheduler) downtimeOf(site *state.Site) downtime {
	if all := site.DowntimesFrom(s.cfg.Now().UnixMicro()); len(all) > 0 {
		return downtime{all[0].StartUs, state.DowntimeText(all[0])}
	}
	return downtime{}
}

// at returns the downtime as it is at a time, or nil. What it leaves for jobs holds until the next review.
func (d downtime) at(now time.Time) *shape.Downtime {
	if d.startUs == 0 {
		return nil
	}
	until := time.UnixMicro(d.startUs).Sub(now)
	left := max(0, until-reviewTime).Truncate(time.Minute)
	return &shape.Downtime{HasBegun: until <= 0, Left: int64(left.Seconds()), Text: d.text}
}

// offlineDowntimes names the sites that are switched off for a downtime, and for which a job may be waiting.
func (s *Scheduler) offlineDowntimes(needs *shape.Needs) (texts []string) {
	all, err := s.cfg.Sites.All()
	if err != nil {
		s.cfg.Logger.Error("read the sites", "error", err)
	}
	for _, site := range all {
		d := site.DowntimeAt(s.cfg.Now().UnixMicro())
		if d == nil || site.RevokedUs > 0 || s.cfg.Presence.IsOnline(site.Name) ||
			s.cfg.Guard.Allow(auth.OwnerOf(needs.Owner()), auth.UseSite, auth.Site(site.Name)) != nil {
			continue
		}
		if poll := s.cfg.Sites.LastPoll(site.Name); poll != nil {
			poll.Drain, poll.Problem = false, ""
			if needs.Refusal(&shape.Site{Name: site.Name, Poll: poll}) != nil {
				continue
			}
		}
		texts = append(texts, site.Name+": it is in a "+state.DowntimeText(d))
	}
	return texts
}
