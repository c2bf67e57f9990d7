package scheduler

import (
	"time"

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
