package state

import "time"

// Month is a month in UTC, counted from January of the year 0.
type Month int32

// EndOfTime is the month after the last one that a command can have.
const EndOfTime Month = 10_000 * 12

// MonthOf returns the month of a time.
func MonthOf(t time.Time) Month {
	year, month, _ := t.UTC().Date()
	return Month(year*12 + int(month) - 1)
}

// Start returns when the month begins.
func (m Month) Start() time.Time {
	return time.Date(int(m.year()), time.Month(m%12+1), 1, 0, 0, 0, 0, time.UTC)
}

// String returns the month as in 2026-01.
func (m Month) String() string { return m.Start().Format("2006-01") }

func (m Month) year() int32 { return int32(m / 12) }
