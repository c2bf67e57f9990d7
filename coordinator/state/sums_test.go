package state

import (
	"fmt"
	"iter"
	"math"
	"testing"
	"time"

	"consort/coordinator/command"
	"consort/shared/siteapi"
)

const hour = MsPerHour

var january = MonthOf(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))

// newSumStore returns a store of a level on 10 January 2026, in which alice is in the group radio.
func newSumStore(t testing.TB, level uint32) *testStore {
	w := newTestStore(t)
	w.time = january.Start().AddDate(0, 0, 9).UnixMicro()
	w.setUp().ok(&command.FeatureLevel{Level: level})
	w.ok(&command.SaveGroup{Name: "radio", Create: true})
	w.ok(&command.SaveUser{Name: "alice", Create: true, Groups: &command.Names{Names: []string{"radio"}}})
	return w
}

// startWide starts a job with 4 cores, which is tried again after a failure of the site.
func (w *testStore) startWide(n int) {
	w.t.Helper()
	c := createJob(n)
	c.Resources = &command.Resources{Tasks: 2, Cores: 2}
	c.Retry, c.RunLimitSeconds = &command.Retry{On: []string{"node"}, Max: 3}, 10*3600
	w.ok(c)
	w.startAttempt(n)
}

func (w *testStore) startAttempt(n int) {
	w.t.Helper()
	w.ok(&command.ReportAttempt{Job: jobID(n), Epoch: w.lease(n), Site: "obs", State: AttemptRunning})
}

// endAfter ends the attempt of a job after some hours, in which one core was busy. Without a class it completes.
func (w *testStore) endAfter(n int, hours int64, class string) {
	w.t.Helper()
	w.time += hours * hour * 1000
	epoch := w.head(jobID(n)).Epoch
	facts := &command.Facts{Usage: &command.Usage{WallSeconds: float64(hours * 3600), CpuSeconds: float64(hours * 3600)}}
	if class != "" {
		w.ok(&command.FailAttempt{Job: jobID(n), Epoch: epoch, Site: "obs", Class: class, Facts: facts})
		return
	}
	commit := w.staged(n, epoch)
	commit.Facts = facts
	w.ok(commit)
}

// sums returns the use by month. It fails the test unless all tables have the same.
func (w *testStore) sums() (first map[Month]Sum) {
	w.t.Helper()
	for i, table := range sumTables {
		q, sums := SumQuery{By: table.by, Before: EndOfTime}, map[Month]Sum{}
		q.Only[table.by[0]] = Names{"alice", "radio", "probe", "obs"}[table.by[0]]
		if q.table().id != table.id {
			w.t.Fatalf("a query for table %c reads table %c", table.id, q.table().id)
		}
		w.view(func(v *View) error {
			return v.Sums(q, func(_ Names, months iter.Seq2[Month, *Sum]) {
				for month, use := range months {
					sum := sums[month]
					sum.Add(use)
					sums[month] = sum
				}
			})
		})
		if i == 0 {
			first = sums
		}
		diff(w.t, first, sums)
	}
	return first
}

// measured is the use of attempts that endAfter has ended.
func measured(jobs, attempts, hours int64) Sum {
	ms := hours * hour
	return Sum{SumJobs: jobs, SumAttempts: attempts, SumCoreMs: 4 * ms, SumCPUMs: ms, SumMeasuredMs: 4 * ms, SumUnknownMs: 4 * ms}
}

func (w *testStore) remove(n int) {
	w.t.Helper()
	w.ok(&command.DeleteJobs{Ids: []string{jobID(n)}})
	w.purgeAll(0)
}

func TestSumsCountFailedAttemptsAndOutliveJobs(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	w.startWide(1)
	w.endAfter(1, 1, "node")
	w.ok(&command.ReturnLease{Job: jobID(1), Epoch: w.lease(1), Site: "obs"}) // it never ran
	w.startAttempt(1)
	w.endAfter(1, 2, "")
	w.remove(1)
	diff(t, map[Month]Sum{january: measured(1, 2, 3)}, w.sums())
}

func TestJobCountsWhereItsCodeStarted(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	w.startWide(1)
	w.ok(&command.FailAttempt{
		Job: jobID(1), Epoch: 1, Site: "obs", Class: "node", Message: siteapi.SoftwareFailure("obs") + ": no module",
		Facts: &command.Facts{Usage: &command.Usage{WallSeconds: 3600, CpuSeconds: 3600}},
	})
	diff(t, map[Month]Sum{january: measured(0, 1, 1)}, w.sums())
	w.startAttempt(1)
	w.endAfter(1, 2, "")
	diff(t, map[Month]Sum{january: measured(1, 2, 3)}, w.sums())
}

func TestSumsAreDividedAmongMonths(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	next := january + 12
	w.startWide(1)
	w.time = next.Start().Add(-time.Hour - 2*time.Second).UnixMicro() // two commands follow
	w.endAfter(1, 4, "")
	diff(t, map[Month]Sum{next - 1: measured(0, 0, 1), next: measured(1, 1, 3)}, w.sums())
}

func TestLostAttemptCountsOnce(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	w.startWide(1)
	w.time += 72 * hour * 1000
	w.ok(&command.FailAttempt{Job: jobID(1), Epoch: 1, Site: "obs", Class: "lost", MayResume: true})
	untilLimit := Sum{SumJobs: 1, SumAttempts: 1, SumCoreMs: 40 * hour, SumUnknownMs: 40 * hour}
	diff(t, map[Month]Sum{january: untilLimit}, w.sums())

	w.time = (january + 1).Start().UnixMicro()
	w.endAfter(1, 2, "")
	diff(t, map[Month]Sum{january + 1: measured(1, 1, 2)}, w.sums())
}

func TestDeletingARunningJobDoesNotHideItsUse(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	w.startWide(1)
	w.time += hour*1000 - 1e6
	w.remove(1)
	w.ok(&command.CloseAttempt{Job: jobID(1), Epoch: 1, Site: "obs"})
	diff(t, map[Month]Sum{january: {SumJobs: 1, SumAttempts: 1, SumCoreMs: 4 * hour, SumUnknownMs: 4 * hour}}, w.sums())
}

func TestWrongTimesOfASiteDoNotSpoilTheSums(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	for n, seconds := range []float64{math.NaN(), -5, math.Inf(1)} {
		w.startWide(n)
		w.ok(&command.FailAttempt{Job: jobID(n), Epoch: 1, Site: "obs", Class: "user",
			Facts: &command.Facts{Usage: &command.Usage{WallSeconds: seconds, CpuSeconds: seconds}}})
	}
	var total Sum
	for _, use := range w.sums() {
		total.Add(&use)
	}
	if want := int64(4 * (maxWallMs + 2000)); total[SumCoreMs] != want || total[SumJobs] != 3 {
		t.Errorf("got %v, want 3 jobs with %d core ms: the limit, and twice the second that has passed", total, want)
	}
}

// TestStoredJobsAreCountedOnce changes jobs on both sides of the migration's position.
func TestStoredJobsAreCountedOnce(t *testing.T) {
	const jobs = maxMigrated/2 + 20 // with two attempts each
	w := newSumStore(t, command.LevelFirstRelease)
	for n := range jobs + 2 {
		w.startWide(n)
		w.endAfter(n, 1, "node")
		if w.startAttempt(n); n > 0 && n <= jobs {
			w.endAfter(n, 0, "user")
		}
	}
	w.archive(2)
	w.purgeAll(0)
	w.expect(command.Result_REFUSED, &command.CountStoredUse{})
	diff(t, map[Month]Sum{}, w.sums())

	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	if w.ok(&command.CountStoredUse{}).Done {
		t.Fatal("one command has counted all jobs; the test needs more of them")
	}
	w.remove(1)
	w.remove(jobs)
	w.endAfter(0, 1, "")
	w.endAfter(jobs+1, 1, "")
	w.reopen()
	for !w.ok(&command.CountStoredUse{}).Done {
	}
	w.ok(&command.CountStoredUse{})

	want := measured(jobs+2, 2*(jobs+2), jobs+4)
	want[SumCoreMs] += 4000 * jobs // the second attempts took one second, which was not measured
	want[SumUnknownMs] = want[SumCoreMs]
	diff(t, map[Month]Sum{january: want}, w.sums())
	w.view(func(v *View) error {
		left, err := v.HasUncountedUse()
		if left {
			t.Error("the migration has not ended")
		}
		return err
	})
}

func TestEnergyOfAttempt(t *testing.T) {
	cores := &command.Energy{WattsPerCore: 10, Pue: 1.5, GramsPerKwh: 200}
	both := &command.Energy{WattsPerCore: 10, WattsPerGpu: 300, Pue: 1.5, GramsPerKwh: 200}
	for _, c := range []struct {
		name    string
		factors *command.Energy
		gpus    int64
		want    [3]int64 // Wh, g, core hours without energy
	}{
		{"no factors", nil, 0, [3]int64{0, 0, 100}},
		{"cores", cores, 0, [3]int64{1500, 300, 0}},
		{"GPUs without their factor", cores, 2, [3]int64{0, 0, 100}},
		{"GPUs", both, 2, [3]int64{10_500, 2100, 0}},
	} {
		u := (&Attempt{Energy: c.factors, Counted: &CountedUse{Cores: 10, Gpus: c.gpus, WallMs: 10 * hour}}).Sum()
		if got := [3]int64{u[SumMillijoules] / 3.6e6, u[SumMicrograms] / 1e6, u[SumUnknownMs] / hour}; got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestBudgets(t *testing.T) {
	w := newSumStore(t, command.LevelSecondRelease)
	w.enrol("other")
	budget := func(site string, hours int64) *command.SetBudget {
		return &command.SetBudget{Group: "radio", Site: site, After: int32(january - 3), Before: int32(january + 1), CoreMs: hours * hour}
	}
	wantSpent := func(month Month, want string) {
		t.Helper()
		var spent []string
		for _, site := range []string{"", "obs", "other"} {
			if _, b := w.s.Accounts().SpentBudget("alice", site, month); b != nil {
				spent = append(spent, site)
			}
		}
		if got := fmt.Sprintf("%q", spent); got != want {
			t.Errorf("used up in %v: %s, want %s", month, got, want)
		}
	}
	w.startWide(1)
	w.endAfter(1, 1, "")
	for _, b := range []*command.SetBudget{budget("", 8), budget("obs", 4), budget("other", 4)} {
		w.ok(b)
	}
	wantSpent(january, `["obs"]`)
	w.startWide(2)
	w.endAfter(2, 1, "user")
	w.reopen()
	wantSpent(january, `["" "obs"]`)
	wantSpent(january+1, `[]`)

	w.ok(budget("", 9))
	removal := budget("obs", 0)
	removal.Remove = true
	w.ok(removal)
	wantSpent(january, `[]`)
	w.expect(command.Result_NOT_FOUND, removal)
	w.expect(command.Result_NOT_FOUND, budget("nowhere", 1))
	w.expect(command.Result_NOT_FOUND, &command.SetBudget{Group: "nobody", After: 1, Before: 2})
	w.expect(command.Result_INVALID, &command.SetBudget{Group: "radio", After: 2, Before: 2})
	w.expect(command.Result_INVALID, budget("", -1))

	w.ok(budget("", 0))
	w.ok(&command.DeleteGroup{Name: "radio"})
	if w.s.Accounts().HasSpentBudget("", january) {
		t.Error("the budget has outlived its group")
	}
}

func TestFailuresAreCountedFromTheirLevel(t *testing.T) {
	w := newSumStore(t, command.LevelFifthRelease)
	w.startWide(1)
	w.endAfter(1, 1, "user")
	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})

	w.time = (january + 1).Start().UnixMicro()
	w.startWide(2)
	w.endAfter(2, 1, "node")
	w.startAttempt(2)
	w.endAfter(2, 1, "")
	w.startWide(3)
	w.endAfter(3, 1, "user")

	february := measured(2, 3, 3)
	february[SumFailures], february[SumOutcomes] = 1, 3
	diff(t, map[Month]Sum{january: measured(1, 1, 1), january + 1: february}, w.sums())
}
