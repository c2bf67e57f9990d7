package state

import (
	"cmp"
	"iter"

	"consort/shared/ids"
)

// MonthlyHours is how an owner stands with the core hours that it may use in a month. Personal sites do not count.
type MonthlyHours struct {
	Owner   string
	Month   Month
	LimitMs int64 // 0: no limit, and the other numbers are not read
	UsedMs  int64 // by attempts that have ended
	// ReservedMs is what the open attempts use if they run until their run limits. It counts against the limit when a
	// job is to start. Otherwise all jobs of an owner could start before the first one is counted.
	ReservedMs int64
}

// IsUsedUp reports whether no job can start any more in this month.
func (h MonthlyHours) IsUsedUp() bool { return h.LimitMs > 0 && h.UsedMs >= h.LimitMs }

// FreeMs returns what is neither used nor reserved. A job can start while this is positive.
func (h MonthlyHours) FreeMs() int64 { return h.LimitMs - h.UsedMs - h.ReservedMs }

// MaxCoreMs returns the core time that an owner may use in a month. 0 is no limit.
func (a *Accounts) MaxCoreMs(owner string) int64 { return a.allLimitsOf(owner).coreMs }

// MonthlyHours returns how an owner stands in a month.
func (v *View) MonthlyHours(a *Accounts, owner string, month Month) (MonthlyHours, error) {
	h := MonthlyHours{Owner: owner, Month: month, LimitMs: a.MaxCoreMs(owner)}
	if h.LimitMs == 0 {
		return h, nil
	}

	u, err := v.Usage(owner)
	if err != nil {
		return h, err
	}
	h.ReservedMs = u.ReservedCoreMs

	q := SumQuery{Only: Names{OfUser: cmp.Or(owner, AnonymousUser)}, By: []Dimension{OfGroup}, After: month, Before: month + 1}
	err = v.Sums(q, func(names Names, months iter.Seq2[Month, *Sum]) {
		if names[OfGroup] == PersonalGroup {
			return
		}
		for _, use := range months {
			h.UsedMs += use[SumCoreMs]
		}
	})
	return h, err
}

// reserveCoreTime notes in a job with a new attempt how much that attempt can use, if its owner has a limit.
func (t *tx) reserveCoreTime(j *Job) {
	j.ReservedCoreMs = 0
	if !ids.IsPersonal(j.Site) && t.allLimitsOf(j.Owner).coreMs > 0 {
		j.ReservedCoreMs = CoresOf(t.spec(j.Id).Resources) * j.RunLimitLeft() * 1000
	}
}

// reservedMs returns what a job adds to Usage.ReservedCoreMs. The sums have a deleted job already.
func reservedMs(j *Job) int64 {
	if !j.GetAttemptOpen() || j.Deleted {
		return 0
	}
	return j.ReservedCoreMs
}
