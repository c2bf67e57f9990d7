package coordinator_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestRestoredAttemptContinues restores a backup in which a job was queued while the job already runs at a site. The
// job must continue, even if the site now has less free disk space than the job asked for, or an error in its
// policy.
func TestRestoredAttemptContinues(t *testing.T) {
	for name, change := range map[string]func(*siteapi.PollRequest){
		"as always":                       func(*siteapi.PollRequest) {},
		"scratch space in use by the job": func(r *siteapi.PollRequest) { r.Capabilities.ScratchBytes = 100 << 20 },
		"policy with a typing error": func(r *siteapi.PollRequest) { // as agent.readiness says it
			r.Accepts, r.Drain, r.Problem = []siteapi.AcceptRule{}, true, "the site's policy cannot be read"
		},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				n, _, a, rome := restored(t, func(*coordtest.Site) {})
				rome.UseNode(n) // rome is used instead of paris, because its journal is empty
				info := at(a)
				info.RunSeconds = 100
				poll := rome.PollRequest(0, 0, info)
				change(&poll)
				for range 2 { // the first continues the attempt, the second says that it runs
					var r siteapi.PollResponse
					if _, e := rome.Call(siteapi.PollPath, poll, &r); e != nil || len(r.Forget) != 0 {
						t.Errorf("the running attempt is killed: %v forget=%v", e, r.Forget)
					}
				}
				phase(t, n, n.URL+"/rest/trial/"+a.Job, "EXECUTING", "after the site's polls")
			})
		})
	}
}

// TestRestoredRace checks that after a restore no site gets a job that runs at another site that has not reported
// yet.
func TestRestoredRace(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n, paris, a, rome := restored(t, func(*coordtest.Site) {})
		rome.UseNode(n)
		if r := rome.Poll(8, 10); len(r.Leases) > 0 {
			t.Errorf("rome got the job that runs in paris: %+v", r.Leases)
		}
		paris.UseNode(n)
		running := at(a)
		running.RunSeconds = 3600
		if r := paris.Poll(1, 0, running); len(r.Forget) > 0 {
			t.Errorf("paris must forget its running job: %+v", r)
		}
		next := n.Create("trial", "PHASE", "RUN")
		if got := rome.TakeLease(); got.Job != coordtest.JobID(next) {
			t.Errorf("rome got %+v", got.Lease)
		}
	})
}

// TestRestoredSecond restores a backup in which a job was queued. Its first lease was returned since, and it runs as
// attempt 2.
func TestRestoredSecond(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n, paris, a, _ := restored(t, func(paris *coordtest.Site) {
			first := paris.TakeLease()
			if _, e := paris.Call(first.Path()+"/return", siteapi.ReturnRequest{Reason: "busy"}, nil); e != nil {
				t.Fatal(e)
			}
		})
		paris.UseNode(n)
		if r := paris.Poll(0, 0, at(a)); len(r.Forget) > 0 {
			t.Fatalf("paris must forget its running job: %+v", r)
		}
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		phase(t, n, n.URL+"/rest/trial/"+a.Job, "COMPLETED", "at the end")
	})
}

// restored returns a node that was restored from a backup in which a job was queued. The job has been running in
// paris for an hour, and rome has no jobs. Neither site has polled yet.
func restored(
	t *testing.T, before func(paris *coordtest.Site),
) (n *coordtest.Node, paris *coordtest.Site, a *coordtest.Attempt, rome *coordtest.Site) {
	dir, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	n = startSimulated(t, dir)
	paris, rome = n.AddSite("paris"), n.AddSite("rome")
	n.Create("trial", "PHASE", "RUN")
	halt(t, n.Server)
	if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	n = startSimulated(t, dir)
	paris.UseNode(n)
	before(paris)
	a = paris.TakeLease()
	a.Report("running")
	time.Sleep(time.Hour)
	halt(t, n.Server)
	return startSimulated(t, backup), paris, a, rome
}

// TestRestoredQueue restores a backup with queued jobs that run or have ended at a site since. They must continue
// there. A job must not be leased to a site that cannot run it just because the site reports it.
func TestRestoredQueue(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
		n := startSimulated(t, dir)
		paris, rome := n.AddSite("paris"), n.AddSite("rome")
		n.Create("trial", "PHASE", "RUN")
		n.Create("trial", "PHASE", "RUN")
		halt(t, n.Server)
		if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		n = startSimulated(t, dir)
		paris.UseNode(n)
		a, b := paris.TakeLease(), paris.TakeLease()
		a.Report("running")
		b.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		halt(t, n.Server)

		n = startSimulated(t, backup)
		running, ended := n.URL+"/rest/trial/"+a.Job, n.URL+"/rest/trial/"+b.Job
		paris.UseNode(n)
		rome.UseNode(n)
		first, second := at(a), at(b)
		first.RunSeconds, second.Done = 100, true
		var r siteapi.PollResponse
		poll := rome.PollRequest(0, 0, first, second)
		poll.Accepts = []siteapi.AcceptRule{{Definition: "another"}}
		if _, e := rome.Call(siteapi.PollPath, poll, &r); e != nil || len(r.Forget) != 2 {
			t.Fatalf("%v: %+v", e, r)
		}
		for range 2 {
			if r := paris.Poll(1, 0, first, second); len(r.Forget)+len(r.Cancel)+len(r.Leases) > 0 {
				t.Fatalf("%+v", r)
			}
		}
		phase(t, n, running, "EXECUTING", "after the site's poll")
		if r := paris.Poll(1, 0, first, second); len(r.Repeat) != 1 || r.Repeat[0].Job != b.Job {
			t.Errorf("%+v", r)
		}
		for job, attempt := range map[string]*coordtest.Attempt{running: a, ended: b} {
			attempt.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
			phase(t, n, job, "COMPLETED", "at the end")
		}
	})
}

// TestRestoredUnsettledJobRunsAgain: a job that was a draft in the backup, or waited for another job, may get other
// values or inputs than its running attempt has. That holds also if the site reports only after the job has got them,
// and after a further restart.
func TestRestoredUnsettledJobRunsAgain(t *testing.T) {
	for _, name := range []string{"draft", "late draft", "chain", "late chain"} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				dir, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
				n := startSimulated(t, dir)
				paris, rome := n.AddSite("paris"), n.AddSite("rome")
				first := n.Create("trial")
				job := first
				if strings.HasSuffix(name, "chain") {
					job = n.Create("trial", "data", "consort:"+coordtest.JobID(first)+"/answer", "PHASE", "RUN")
				}
				settle := func(n *coordtest.Node, site *coordtest.Site, answer string) {
					time.Sleep(time.Second)
					site.UseNode(n)
					n.Do(coordtest.Form("/rest/trial/"+coordtest.JobID(first)+"/phase", "PHASE", "RUN"))
					if job != first {
						site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput(answer))
					}
					time.Sleep(time.Second)
				}
				halt(t, n.Server)
				if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
					t.Fatal(err)
				}

				n = startSimulated(t, dir)
				settle(n, paris, "old")
				a := paris.TakeLease()
				a.Report("running")
				halt(t, n.Server)

				n = startSimulated(t, backup)
				if strings.HasPrefix(name, "late") {
					time.Sleep(time.Hour)
					settle(n, rome, "new")
					halt(t, n.Server)
					n = startSimulated(t, backup)
				}
				paris.UseNode(n)
				if r := paris.Poll(0, 0, at(a)); len(r.Forget) != 1 || a.Job != coordtest.JobID(job) {
					t.Errorf("the answer to the attempt of %s is %+v, want that the site forgets it", a.Job, r)
				}
			})
		})
	}
}
