package state

import (
	"cmp"
	"time"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// An attempt is added to the sums of use when it ends. Its record notes what was added. So an attempt that ends twice
// counts once, and the attempts from before command.LevelSecondRelease can be counted while other commands run.

// maxWallMs limits the run time that a site can report, so that sums do not overflow.
const maxWallMs = 366 * 24 * MsPerHour

func (t *tx) keepsSums() bool { return levelOf(t.batch.meta) >= command.LevelSecondRelease }

// countUse adds an attempt to the sums, in place of what it has added before. The caller stores the attempt.
func (t *tx) countUse(j *Job, a *Attempt) {
	if !t.keepsSums() || j.Deleted || !a.hasRun() {
		return
	}
	c := &CountedUse{Group: a.Counted.GetGroup(), First: a.Counted.GetFirst()}
	if a.Counted == nil {
		c.Group, c.First = t.fairGroup(j.Owner), a.reachedCode() && !t.jobCountsEarlier(a)
	}
	if ids.IsPersonal(a.Site) {
		c.Group = PersonalGroup
	}
	resources := t.spec(j.Id).Resources
	c.Cores, c.Gpus = CoresOf(resources), gpusOf(resources)
	if levelOf(t.batch.meta) < command.LevelThirdRelease { // older nodes count the GPUs of only one task
		c.Gpus = gpusOf(&command.Resources{Gpus: resources.GetGpus()})
	}
	c.EndedUs, c.WallMs = runOf(j, a, cmp.Or(a.ClosedUs, t.now))
	c.CpuMs = min(whole(a.Facts.GetUsage().GetCpuSeconds()*1000), c.Cores*maxWallMs)
	if levelOf(t.batch.meta) >= command.LevelNextRelease {
		c.Failed = new(a.Epoch == j.Epoch && isFinal(j) && hasFailed(j))
	}

	names := Names{cmp.Or(j.Owner, AnonymousUser), c.Group, j.Definition, a.Site}
	for month, u := range a.useByMonth() {
		for i := range u {
			u[i] = -u[i]
		}
		t.addSum(names, month, &u)
	}
	a.Counted = c
	for month, u := range a.useByMonth() {
		t.addSum(names, month, &u)
	}
	t.reviewBudgets(c.Group, a.Site)
}

func (a *Attempt) hasRun() bool {
	return a.RunningUs > 0 || a.State == AttemptCommitted || a.Facts.GetUsage().GetWallSeconds() > 0
}

// reachedCode reports whether the attempt ran, and got further than to load the software of its code.
func (a *Attempt) reachedCode() bool {
	return a.hasRun() && a.FailureCode() != siteapi.FailureSoftware
}

// jobCountsEarlier reports whether the job counts with an earlier attempt, or will when that one is counted.
func (t *tx) jobCountsEarlier(a *Attempt) bool {
	for epoch := a.Epoch - 1; epoch > 0; epoch-- {
		earlier := new(Attempt)
		if t.get(keyAttempt(a.Job, epoch), earlier) && (earlier.Counted.GetFirst() || earlier.reachedCode()) {
			return true
		}
	}
	return false
}

// runOf returns when the code of an attempt ended, and for how long it ran. If the site has not measured that, it ran
// for as long as it can have.
func runOf(j *Job, a *Attempt, closedUs int64) (endedUs, wallMs int64) {
	endedUs = min(cmp.Or(a.clusterTime(a.Facts.GetEndedUs()), closedUs), closedUs)
	endedUs = max(endedUs, a.RunningUs, a.LeasedUs)
	if measured := a.Facts.GetUsage().GetWallSeconds(); measured > 0 || a.RunningUs == 0 {
		return endedUs, min(whole(measured*1000), maxWallMs)
	}
	wallUs := longestRunUs(j, a, endedUs)
	return a.RunningUs + wallUs, min(wallUs/1000, maxWallMs)
}

func (t *tx) fairGroup(owner string) string {
	u := new(User)
	t.get(keyUser(owner), u)
	name, _ := fairGroup(owner, u, t.groupOrNil)
	return name
}

func (t *tx) groupOrNil(name string) *Group {
	if g := new(Group); t.get(keyGroup(name), g) {
		return g
	}
	return nil
}

// addSum adds use to all tables.
func (t *tx) addSum(names Names, month Month, u *Sum) {
	for _, table := range sumTables {
		k, y := table.key(month.year(), names), table.newYear(month.year(), names)
		t.get(k, y)
		if y.add(month, u); len(y.Months)+len(y.Outcomes) == 0 {
			t.delete(k)
		} else {
			t.put(k, y)
		}
	}
}

// countBeforeDeletion counts what could not be counted later, when the job has no owner any more: an open attempt until
// now, and attempts that countStoredUse has not reached.
func (t *tx) countBeforeDeletion(j *Job) {
	if !t.keepsSums() {
		return
	}
	first := j.Epoch
	if t.has(keyUncounted()) {
		first = 1
	} else if !j.AttemptOpen {
		return
	}
	for epoch := first; epoch <= j.Epoch; epoch++ {
		if a := new(Attempt); t.get(keyAttempt(j.Id, epoch), a) && (a.Counted == nil || a.isOpen()) {
			t.countAndStore(j, a)
		}
	}
}

func (t *tx) countAndStore(j *Job, a *Attempt) {
	if t.countUse(j, a); a.Counted != nil {
		t.put(keyAttempt(a.Job, a.Epoch), a)
	}
}

// beginCounting notes that the stored attempts must be counted, if the new level needs that.
func (t *tx) beginCounting(level uint32) {
	if level >= command.LevelSecondRelease && !t.keepsSums() {
		t.put(keyUncounted(), &UncountedUse{NextKey: newKey(tagAttempt)})
		t.events = append(t.events, Event{Kind: AccountEvent})
	}
}

// countStoredUse counts the next attempts that ended before command.LevelSecondRelease.
func (t *tx) countStoredUse() *command.Result {
	uncounted := new(UncountedUse)
	if !t.get(keyUncounted(), uncounted) {
		return &command.Result{Done: true}
	}
	uncounted.NextKey = t.convertKeys(tagAttempt, uncounted.NextKey, func(k key) {
		if a := new(Attempt); t.get(k, a) && a.Counted == nil && !a.isOpen() {
			if j := t.job(a.Job); j != nil {
				t.countAndStore(j, a)
			}
		}
	})
	if uncounted.NextKey == nil {
		t.delete(keyUncounted())
		return &command.Result{Done: true}
	}
	t.put(keyUncounted(), uncounted)
	return new(command.Result)
}

// lastUseOf returns the last month in which a group of this name has used anything, or 0.
func (t *tx) lastUseOf(group string) (last Month) {
	if levelOf(t.batch.meta) < command.LevelThirdRelease {
		return 0
	}
	const yearsBack = 30
	now := MonthOf(time.UnixMicro(t.now))
	for year := now.year(); year > now.year()-yearsBack && last == 0; year-- {
		y := new(YearOfUse)
		t.get(sumsOfGroups.key(year, Names{OfGroup: group}), y)
		for month := range y.between(0, now+1) {
			last = max(last, month)
		}
	}
	return last
}
