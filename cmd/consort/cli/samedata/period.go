package samedata

import (
	"strconv"
	"strings"
	"time"

	"consort/shared/lazyregexp"
)

// Period is when a job ran.
type Period struct{ Start, End time.Time }

// has reports whether a clock in some time zone has shown a time during the period.
func (p Period) has(shown time.Time) bool {
	const slack = time.Minute
	for zone := -14 * time.Hour; zone <= 12*time.Hour; zone += 30 * time.Minute {
		t := shown.Add(zone)
		if t.After(p.Start.Add(-slack)) && t.Before(p.End.Add(slack)) {
			return true
		}
	}
	return false
}

// hasClock is has for a time without a date.
func (p Period) hasClock(clock time.Time) bool {
	sinceMidnight := clock.Sub(clock.Truncate(day))
	for _, near := range []time.Time{p.Start.Add(-day), p.Start, p.Start.Add(day)} {
		if p.has(near.Truncate(day).Add(sinceMidnight)) {
			return true
		}
	}
	return false
}

const day = 24 * time.Hour

var isoDate = lazyregexp.New(`\d{4}-\d\d-\d\d`)

// mayBeOfRun reports whether a text can name a day on which one of the jobs ran. Of dates in other forms than ISO 8601,
// it compares only the year.
func (o *Options) mayBeOfRun(text string) bool {
	date, notISO := time.Parse(time.DateOnly, isoDate.FindString(text))
	for _, p := range o.Ran {
		switch {
		case p.Start.IsZero():
			return true
		case notISO != nil && strings.Contains(text, strconv.Itoa(p.End.Year())):
			return true
		case notISO == nil && date.After(p.Start.Add(-2*day)) && date.Before(p.End.Add(day)):
			return true
		}
	}
	return false
}
