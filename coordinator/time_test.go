package coordinator_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/uws"
)

const day = 24 * time.Hour

// withClockOffset is an option. The machine's clock is wrong by d.
func withClockOffset(d time.Duration) func(*coordinator.Config) {
	return func(c *coordinator.Config) { c.WallClock = func() time.Time { return time.Now().Add(d) } }
}

// withReportTime is an option. A new leader waits before it archives jobs, as it does outside of tests.
func withReportTime(c *coordinator.Config) { c.ReportTime = 0 }

// startSimulated starts a coordinator on a data folder, in a test with coordtest.FakeTime.
func startSimulated(t *testing.T, dir string, change ...func(*coordinator.Config)) *coordtest.Node {
	t.Helper()
	return coordtest.New(t, append(change, coordtest.WithTestDefinitions, coordtest.InMemory, onDir(dir))...)
}

// TestClockWasAhead starts once with a clock that is an hour ahead. Sites must be able to log in, then and later.
func TestClockWasAhead(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		halt(t, n.Server)
		n = startSimulated(t, dir, withClockOffset(time.Hour))
		n.Create("trial")
		halt(t, n.Server)

		n = startSimulated(t, dir)
		paris.UseNode(n)
		job := n.Create("trial", "PHASE", "RUN")
		paris.Complete(job)
		if got := n.View(job); got.Phase != "COMPLETED" || got.Created.Before(time.Now().Add(50*time.Minute)) {
			t.Errorf("%s, created %s: the time went back", got.Phase, got.Created)
		}
		meudon := n.AddSite("meudon")
		meudon.Complete(n.Create("trial", "PHASE", "RUN"))
	})
}

// destroyIn creates a completed job with a destruction time after d, and returns its path.
func destroyIn(n *coordtest.Node, site *coordtest.Site, d time.Duration) string {
	job := n.Create("trial", "PHASE", "RUN", "DESTRUCTION", uws.FormatTime(time.Now().Add(d)))
	site.Complete(job)
	return "/rest/trial/" + coordtest.JobID(job)
}

// wantResult fails the test if a job has no results.
func wantResult(t *testing.T, n *coordtest.Node, job, when string) {
	t.Helper()
	if a := n.Get(job + "/results/answer"); a.Status != 200 {
		t.Fatalf("%s: the result is gone: %d", when, a.Status)
	}
}

// TestWrongClockDeletesNothing starts twice with a clock that is weeks ahead. No result may be deleted before its
// time, and it must be deleted then.
func TestWrongClockDeletesNothing(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		job := destroyIn(n, n.AddSite("paris"), 30*time.Hour)
		halt(t, n.Server)
		for range 2 {
			n = startSimulated(t, dir, withClockOffset(40*day))
			time.Sleep(time.Hour)
			wantResult(t, n, job, "with the wrong clock")
			if a := n.Get("/readyz"); a.Status != 200 || !strings.Contains(a.Text(), "no job is archived until 2000-02-") {
				t.Errorf("%d %s", a.Status, a.Text())
			}
			halt(t, n.Server)
		}
		n = startSimulated(t, dir)
		time.Sleep(27 * time.Hour)
		wantResult(t, n, job, "before its time")
		if text := n.Get("/readyz").Text(); text != "ok\n" {
			t.Errorf("after a day: %s", text)
		}
		time.Sleep(2 * time.Hour)
		if got := n.Get(job + "/phase").Text(); got != "ARCHIVED" {
			t.Errorf("after its time: %s", got)
		}
	})
}

// TestClockJumpsWhileRunning sets the clock weeks ahead while the coordinator runs. Nothing may be deleted, neither
// before nor after the next change.
func TestClockJumpsWhileRunning(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		var ahead atomic.Int64
		n := startSimulated(t, t.TempDir(), func(c *coordinator.Config) {
			c.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		job := destroyIn(n, n.AddSite("paris"), 10*day)
		ahead.Store(int64(40 * day))
		time.Sleep(3 * time.Hour)
		wantResult(t, n, job, "the clock is ahead")
	})
}

// TestWeekendOff stops the coordinator for days. It must run jobs at once, and report what it postpones.
func TestWeekendOff(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		job := destroyIn(n, paris, day)
		halt(t, n.Server)
		time.Sleep(3 * day)

		n = startSimulated(t, dir)
		paris.UseNode(n)
		paris.Complete(n.Create("trial", "PHASE", "RUN"))
		time.Sleep(time.Hour)
		wantResult(t, n, job, "an hour after the start")
		if a := n.Get("/readyz"); a.Status != 200 || !strings.Contains(a.Text(), "no job is archived until 2000-01-05") {
			t.Errorf("%d %s", a.Status, a.Text())
		}
	})
}

// TestNewLeaderWaits checks that a job whose date has passed while the coordinator was off is archived only after
// its site had time to report.
func TestNewLeaderWaits(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		job := destroyIn(n, n.AddSite("paris"), time.Hour)
		halt(t, n.Server)
		time.Sleep(2 * time.Hour)
		n = startSimulated(t, dir, withReportTime)
		time.Sleep(170 * time.Second)
		wantResult(t, n, job, "within three minutes")
		time.Sleep(2 * time.Minute)
		if got := n.Get(job + "/phase").Text(); got != "ARCHIVED" {
			t.Errorf("after them: %s", got)
		}
	})
}
