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

// study returns the period of one file's job together with its earlier steps.
func (o *Options) study(side int) Period {
	p := o.Ran[side]
	if !o.Since[side].IsZero() {
		p.Start = o.Since[side]
	}
	return p
}

// mayBeOfRun reports whether a text can name a day of one of the two studies. Of dates in other forms than ISO 8601, it
// compares only the year.
func (o *Options) mayBeOfRun(text string) bool {
	date, notISO := time.Parse(time.DateOnly, isoDate.FindString(text))
	hasYear := func(t time.Time) bool { return strings.Contains(text, strconv.Itoa(t.Year())) }

	for side := range o.Ran {
		switch p := o.study(side); {
		case p.Start.IsZero():
			return true
		case notISO != nil && (hasYear(p.Start) || hasYear(p.End)):
			return true
		case notISO == nil && date.After(p.Start.Add(-2*day)) && date.Before(p.End.Add(day)):
			return true
		}
	}
	return false
}

// withoutRunTimes removes the dates for which mayBeOfRun holds.
func (o *Options) withoutRunTimes(text string) string {
	return times.ReplaceAllStringFunc(text, func(date string) string {
		if o.mayBeOfRun(date) {
			return "\x00"
		}
		return date
	})
}

// stampLayouts has the dates of logLine. A stamp can fit several.
var stampLayouts = []string{
	time.DateTime, "2006-01-02T15:04:05", "2006/01/02 15:04:05", time.UnixDate, time.ANSIC, "Mon Jan _2 03:04:05 PM MST 2006",
	"01/02/2006 15:04:05", "02/01/2006 15:04:05", "01/02/06 15:04:05", "02/01/06 15:04:05", "06/01/02 15:04:05",
	"01/02/2006 03:04:05 PM", "02-Jan-06 15:04:05", "02-Jan-2006 15:04:05",
}

// hasStamp is has for the text of a time, which can lack the year or the date.
func (p Period) hasStamp(stamp string) bool {
	for _, layout := range stampLayouts {
		if t, err := time.Parse(layout, stamp); err == nil && p.has(t) {
			return true
		}
	}
	if t, err := time.Parse(time.Stamp, stamp); err == nil {
		return p.has(t.AddDate(p.Start.Year(), 0, 0)) || p.has(t.AddDate(p.End.Year(), 0, 0))
	}

	clock, err := time.Parse(time.TimeOnly, stamp)
	return err == nil && p.hasClock(clock)
}
