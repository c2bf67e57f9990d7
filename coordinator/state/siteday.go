package state

import (
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/shared/definition"
)

const (
	hoursOfDay = 24
	// keptWaits is of how many attempts a site's usual wait is the median.
	keptWaits = 21
)

func keySiteDay(site string) key { return newKey(tagSiteDay).text(site) }

// noteAtSite stores what an attempt that has ended shows about its site.
func (t *tx) noteAtSite(j *Job, a *Attempt) {
	if levelOf(t.batch.meta) < command.LevelSecondRelease || j.IsTest() || a.State == AttemptReturned {
		return
	}
	day, class := new(SiteDay), definition.Class(a.Class)
	t.get(keySiteDay(a.Site), day)
	day.moveTo(t.now)
	day.Ended[hoursOfDay-1]++
	if IsFaultOfSite(class) && (!a.IsAboutJob() || levelOf(t.batch.meta) < command.LevelThirdRelease) {
		day.Failed[hoursOfDay-1]++
	}
	if a.RunningUs > 0 {
		day.Waits = append(day.Waits, uint32(max(0, a.RunningUs-a.LeasedUs)/1e6))
		day.Waits = day.Waits[max(0, len(day.Waits)-keptWaits):]
	}
	t.put(keySiteDay(a.Site), day)
	if a.State == AttemptFailed {
		t.testSooner(a.Site, j.Definition, class)
	}
}

// moveTo makes the hour of a time the last one, unless a later one is.
func (d *SiteDay) moveTo(us int64) {
	hour := max(d.Hour, us/time.Hour.Microseconds())
	shift := func(old []uint32) []uint32 {
		counts := make([]uint32, hoursOfDay)
		copy(counts, old[min(hour-d.Hour, int64(len(old))):])
		return counts
	}
	d.Ended, d.Failed = shift(d.Ended), shift(d.Failed)
	if hour-d.Hour >= hoursOfDay {
		d.Waits = nil
	}
	d.Hour = hour
}

// UsualWait returns the median time from a lease to the start of its code. It is false if no code has started.
func (d *SiteDay) UsualWait() (time.Duration, bool) {
	if len(d.Waits) == 0 {
		return 0, false
	}
	return time.Duration(slices.Sorted(slices.Values(d.Waits))[len(d.Waits)/2]) * time.Second, true
}

// SiteDay returns the 24 hours of a site that end with the hour of a time.
func (v *View) SiteDay(site string, us int64) (*SiteDay, error) {
	day := new(SiteDay)
	_, err := readRecord(v.txn, keySiteDay(site), day)
	day.moveTo(us)
	return day, err
}
