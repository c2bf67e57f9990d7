package coordinator_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// pollFor polls for the time d with some attempts. It fails the test if one must be cancelled or forgotten.
func pollFor(t *testing.T, s *coordtest.Site, d time.Duration, at ...siteapi.AttemptInfo) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		if r := s.Poll(0, 50, at...); len(r.Cancel)+len(r.Forget)+len(r.Leases)+len(r.Repeat) > 0 {
			t.Fatalf("%s before the end: %+v", time.Until(end), r)
		}
	}
}

func at(a *coordtest.Attempt) siteapi.AttemptInfo {
	return siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch}
}

func phase(t *testing.T, n *coordtest.Node, job, want, when string) {
	t.Helper()
	if v := n.View(job); v.Phase != want {
		t.Fatalf("%s: %s, want %s: %s", when, v.Phase, want, v.Reason)
	}
}

// TestSlowSite runs a job of 10 minutes that waits in the batch queue for hours, and then uploads for hours. Only
// the time of its code counts.
func TestSlowSite(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		paris := n.AddSite("paris")
		job := n.Create("lost-stop", "PHASE", "RUN", "EXECUTIONDURATION", "600")
		a := paris.TakeLease()
		a.Report("submitted")
		pollFor(t, paris, 3*time.Hour, at(a))
		phase(t, n, job, "QUEUED", "in the batch queue")
		a.Report("running")
		running := at(a)
		running.RunSeconds = 590
		pollFor(t, paris, 10*time.Minute, running)
		a.Report("uploading")
		pollFor(t, paris, 5*time.Hour, at(a))
		phase(t, n, job, "EXECUTING", "uploading")
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("late and right"))
		phase(t, n, job, "COMPLETED", "at the end")
	})
}

// TestRunLimit checks that a job is aborted if its site runs the code some minutes longer than the run limit, and
// not earlier.
func TestRunLimit(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		paris := n.AddSite("paris")
		job := n.Create("trial", "PHASE", "RUN", "EXECUTIONDURATION", "600")
		a := paris.TakeLease()
		a.Report("running")
		info := at(a)
		info.RunSeconds = 600 + 300
		pollFor(t, paris, time.Hour, info)
		phase(t, n, job, "EXECUTING", "within five minutes of the limit")
		info.RunSeconds++
		if r := paris.Poll(0, 50, info); len(r.Cancel) != 1 {
			t.Errorf("%+v", r)
		}
		phase(t, n, job, "ABORTED", "over the limit")
		if reason := n.View(job).Reason; !strings.Contains(reason, "reached its run limit of 10 m") {
			t.Error(reason)
		}
	})
}

// TestOutage stops the coordinator for much longer than the run limit of a job. The job must end normally.
func TestOutage(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		job := n.Create("lost-stop", "PHASE", "RUN", "EXECUTIONDURATION", "600")
		a := paris.TakeLease()
		a.Report("running")
		halt(t, n.Server)
		time.Sleep(12 * time.Hour)
		n = startSimulated(t, dir)
		job = n.URL + "/rest/lost-stop/" + coordtest.JobID(job)
		time.Sleep(10 * time.Minute) // its agent pauses between two tries
		phase(t, n, job, "EXECUTING", "before the site has reported")
		paris.UseNode(n)
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		phase(t, n, job, "COMPLETED", "afterwards")
	})
}

// TestUnconfirmedLease leases a job to a site that fails at this moment. The job must soon run at another site, and
// keep its place in the queue and its retries.
func TestUnconfirmedLease(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		dead, alive := n.AddSite("dead"), n.AddSite("alive")
		job := n.Create("trial", "PHASE", "RUN")
		first := dead.Poll(1, 50)
		if len(first.Leases) != 1 {
			t.Fatalf("%+v", first)
		}
		time.Sleep(50 * time.Second)
		if r := alive.Poll(1, 0); len(r.Leases) != 0 {
			t.Fatalf("taken back after 50 s: %+v", r)
		}
		a := alive.TakeLease()
		if a.Job != coordtest.JobID(job) || a.Epoch != 2 {
			t.Errorf("%+v", a.Lease)
		}
		if kept := dead.Confirm(siteapi.AttemptRef{Job: a.Job, Epoch: 1}); len(kept) != 0 {
			t.Errorf("a lease was confirmed after it was taken back: %v", kept)
		}
		v := n.View(job)
		if v.Attempts[0].State != "returned" || v.Attempts[0].Closed.Sub(v.Attempts[0].Leased) > 62*time.Second {
			t.Errorf("%+v", v.Attempts[0])
		}
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		phase(t, n, job, "COMPLETED", "elsewhere")
	})
}

// TestAbortBeforeConfirm: a site has no reason to confirm the lease of an aborted job, and still gets other jobs.
func TestAbortBeforeConfirm(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		paris, job := n.AddSite("paris"), n.Create("trial", "PHASE", "RUN")
		paris.Poll(1, 50)
		n.Post(job+"/phase", "PHASE", "ABORT")
		time.Sleep(70 * time.Second)
		n.Create("trial", "PHASE", "RUN")
		if r := paris.Poll(1, 20); len(r.Leases) != 1 {
			t.Errorf("%+v", r)
		}
	})
}

// TestRepeatedLease checks that a lease is sent again if the answer was lost, and that a confirmed lease that the
// site has forgotten is sent again for adoption, also by the next leader.
func TestRepeatedLease(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		n.Create("trial", "PHASE", "RUN")
		lease := func(when string, adopt bool) siteapi.AttemptRef {
			t.Helper()
			r := paris.Poll(1, 50)
			if len(r.Leases) != 1 || r.Leases[0].Adopt != adopt || r.Leases[0].Epoch != 1 || r.Leases[0].WorkFolderID == "" {
				t.Fatalf("%s: %+v", when, r)
			}
			return siteapi.AttemptRef{Job: r.Leases[0].Job, Epoch: 1}
		}
		lease("first", false)
		ref := lease("the answer was lost", false)
		if kept := paris.Confirm(ref, siteapi.AttemptRef{Job: ref.Job, Epoch: 7}); len(kept) != 1 || kept[0] != ref {
			t.Errorf("confirmed: %v", kept)
		}
		lease("the journal was lost", true)
		halt(t, n.Server)
		n = startSimulated(t, dir)
		paris.UseNode(n)
		lease("another leader", true)
	})
}

// TestSilentSite checks that attempts are lost after a long silence of their site (here six hours), or earlier if
// the definition says so. The job continues if the site reports again before another attempt was granted.
func TestSilentSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir(), func(c *coordinator.Config) { c.SilenceLimits.Silence = 6 * time.Hour })
		paris := n.AddSite("paris")
		jobs, attempts := map[string]string{}, map[string]*coordtest.Attempt{}
		for _, name := range []string{"lost-hold", "lost-stop", "lost-requeue"} {
			jobs[name] = n.Create(name, "PHASE", "RUN", "EXECUTIONDURATION", "3600")
			attempts[name] = paris.TakeLease()
			attempts[name].Report("running")
		}
		time.Sleep(70 * time.Minute)
		for name, job := range jobs {
			phase(t, n, job, "EXECUTING", name+" after 70 minutes")
		}
		time.Sleep(10 * time.Minute)
		phase(t, n, jobs["lost-stop"], "ERROR", "run limit and grace are over")
		phase(t, n, jobs["lost-requeue"], "QUEUED", "run limit and grace are over")
		time.Sleep(4 * time.Hour)
		phase(t, n, jobs["lost-hold"], "EXECUTING", "after five hours")
		time.Sleep(time.Hour)
		phase(t, n, jobs["lost-hold"], "HELD", "after six hours")
		if reason := n.View(jobs["lost-hold"]).Reason; !strings.Contains(reason, "site paris has not answered for 6 h") {
			t.Error(reason)
		}

		r := paris.Poll(0, 0, at(attempts["lost-hold"]), at(attempts["lost-requeue"]), at(attempts["lost-stop"]))
		if len(r.Forget) != 1 || r.Forget[0].Job != attempts["lost-stop"].Job {
			t.Errorf("only the job that has ended is to be forgotten: %+v", r)
		}
		for _, name := range []string{"lost-hold", "lost-requeue"} {
			phase(t, n, jobs[name], "EXECUTING", name+" is back")
			attempts[name].Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
			phase(t, n, jobs[name], "COMPLETED", name)
		}
	})
}

// TestOtherWorkFolder checks that an agent without the work folder of a job can report it as lost, and that the job
// continues when an agent with the folder reports.
func TestOtherWorkFolder(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		paris := n.AddSite("paris")
		job := n.Create("lost-hold", "PHASE", "RUN")
		a := paris.TakeLease()
		a.Report("running")
		lost := siteapi.FailRequest{Class: "lost", Message: "it does not have the folder", Elsewhere: true}
		if _, e := paris.Call(a.Path()+"/fail", lost, nil); e != nil {
			t.Fatal(e)
		}
		phase(t, n, job, "HELD", "lost in another folder")

		var r siteapi.PollResponse
		here := paris.PollRequest(0, 0, at(a))
		copied := here
		copied.WorkFolderID = "another"
		for _, c := range []struct {
			poll   siteapi.PollRequest
			phase  string
			forget int
		}{{copied, "HELD", 1}, {here, "EXECUTING", 0}} {
			if _, e := paris.Call(siteapi.PollPath, c.poll, &r); e != nil {
				t.Fatal(e)
			}
			if len(r.Forget) != c.forget {
				t.Errorf("work folder %q: %+v", c.poll.WorkFolderID, r)
			}
			phase(t, n, job, c.phase, "after a poll with work folder "+c.poll.WorkFolderID)
			r = siteapi.PollResponse{}
		}
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		phase(t, n, job, "COMPLETED", "in the right folder")
	})
}

// TestMissingFile checks that a job is HELD if a file that it needs cannot be read. The reason names the file, and
// the site gets other jobs.
func TestMissingFile(t *testing.T) {
	dir := t.TempDir()
	n := coordtest.New(t, coordtest.WithTestDefinitions, onDir(dir))
	paris := n.AddSite("paris")
	busy := n.Create("trial", "PHASE", "RUN")
	b := paris.TakeLease()
	values := n.Create("trial", "text", strings.Repeat("a long value ", 3000), "PHASE", "RUN")
	other := n.Create("trial", "many", "1", "PHASE", "RUN")
	removeContent(t, dir, "a long value a long value")

	if a := paris.TakeLease(); a.Job != coordtest.JobID(other) {
		t.Errorf("%+v", a.Lease)
	}
	phase(t, n, values, "HELD", "its values are gone")
	if reason := n.View(values); !strings.Contains(reason.Reason, "large parameters is missing or damaged") {
		t.Errorf("%+v", reason)
	}
	n.Post(busy+"/phase", "PHASE", "ABORT")
	if r := paris.Poll(0, 0, at(b)); len(r.Cancel) != 1 {
		t.Errorf("%+v", r)
	}
}

// TestMissingSecret checks that a job is HELD if a secret value cannot be read.
func TestMissingSecret(t *testing.T) {
	dir := t.TempDir()
	n := coordtest.New(t, coordtest.WithTestDefinitions, onDir(dir))
	paris := n.AddSite("paris")
	before := storedFiles(t, dir)
	job := n.Create("trial", "password", "open sesame", "PHASE", "RUN")
	a := paris.TakeLease()
	for path := range storedFiles(t, dir) {
		if !before[path] {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	got := n.Do(coordtest.Request{Method: "GET", Path: a.Path() + "/secrets", Token: paris.Token()})
	if got.Status != 409 {
		t.Errorf("%d %s", got.Status, got.Text())
	}
	phase(t, n, job, "HELD", "its secret is gone")
	if reason := n.View(job).Reason; !strings.Contains(reason, "the value of password is missing or damaged") {
		t.Error(reason)
	}
}

// storedFiles returns the files of the content store.
func storedFiles(t *testing.T, dir string) map[string]bool {
	t.Helper()
	files := map[string]bool{}
	err := filepath.WalkDir(filepath.Join(dir, "content", "sha256"), func(p string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[p] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// removeContent deletes the stored files that contain a text.
func removeContent(t *testing.T, dir, text string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "content", "sha256"), func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(p)
		if err == nil && bytes.Contains(data, []byte(text)) {
			err = os.Remove(p)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestRevokedSiteLongJob is TestRevokedSite for a job whose run limit is longer than the allowed silence of a site.
func TestRevokedSiteLongJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir(), func(c *coordinator.Config) { c.SilenceLimits.Silence = time.Hour })
		job := n.Create("lost-requeue", "PHASE", "RUN", "EXECUTIONDURATION", "7200")
		n.AddSite("gone").TakeLease().Report("running")
		n.Do(coordtest.Request{Method: "DELETE", Path: "/api/v1/sites/gone", Token: coordtest.Operator})
		time.Sleep(2 * time.Minute)
		phase(t, n, job, "QUEUED", "after its site was revoked")
	})
}
