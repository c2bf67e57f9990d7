package jobs

import (
	"errors"
	"slices"
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// UsualWait is how long recent jobs waited from the queue to the start of their code.
type UsualWait struct {
	Median time.Duration
	Most   time.Duration // 90 % of the jobs waited no longer
	Jobs   int
}

// siteWait is how long an attempt waited until its code started at a site.
type siteWait struct {
	site string
	wait time.Duration
}

// addWaits adds to runs what their jobs asked for, and how long each attempt waited.
func addWaits(v *state.View, jobs []*state.Job, runs []ownedRun) error {
	for i, j := range jobs {
		spec, err := v.Spec(j.Id)
		if errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		attempts, err := v.Attempts(j.Id)
		if err != nil {
			return err
		}
		runs[i].asked = shape.Resources(spec.Resources)
		var movedUs int64 // the wait before a move says nothing about the next site
		for _, a := range attempts {
			if a.Moved {
				movedUs = a.ClosedUs
			}
			if sinceUs := max(a.QueuedUs, movedUs); a.QueuedUs > 0 && a.RunningUs >= sinceUs {
				wait := time.Duration(a.RunningUs-sinceUs) * time.Microsecond
				runs[i].waits = append(runs[i].waits, siteWait{a.Site, wait})
			}
		}
	}
	return nil
}

// UsualWaits returns for each site how long recent jobs of a definition waited that asked for the same resources. Sites
// without such jobs are missing. It can be 30 seconds old.
func (s *Service) UsualWaits(definition string, asked siteapi.Resources) map[string]UsualWait {
	_, runs := s.runsOfAll(definition)
	bySite := map[string][]time.Duration{}
	for _, run := range runs {
		if run.asked != asked {
			continue
		}
		for _, w := range run.waits {
			bySite[w.site] = append(bySite[w.site], w.wait)
		}
	}

	usual := map[string]UsualWait{}
	for site, waits := range bySite {
		slices.Sort(waits)
		usual[site] = UsualWait{Median: percentile(waits, 50), Most: percentile(waits, 90), Jobs: len(waits)}
	}
	return usual
}

// percentile returns the smallest of the sorted values that is at least as great as some per cent of them. There must be
// a value.
func percentile[T any](sorted []T, percent int) T {
	return sorted[max(0, (len(sorted)*percent+99)/100-1)]
}
