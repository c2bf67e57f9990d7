package worldtest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"consort/agent/batch/sitetest"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

var seed = flag.Uint64("seed", 1, "`NUMBER` from which the tests make their random choices")

// trial is what TestFaults does.
type trial struct {
	jobs    int
	time    time.Duration // in which jobs are submitted and faults happen
	work    time.Duration // longest time that a code works
	kills   int           // of each program
	outages int           // of each site: its controller is down, or the link is cut, in turns
	outage  time.Duration // of a controller
	cut     time.Duration // of a link
	crashes bool          // controllers are also killed, not only frozen
	pack    bool          // jobs share batch jobs
	cores   int           // of each site

	fs *sitetest.SharedFS // has the work folders; nil: they are on a local disk
}

var (
	shortTrial = trial{
		jobs: 24, time: 20 * time.Second, work: 5 * time.Second,
		kills: 1, outages: 1, outage: 15 * time.Second, cut: 15 * time.Second, cores: 16,
	}
	// The guest with NFS has one slow CPU.
	nfsTrial = trial{
		jobs: 48, time: 4 * time.Minute, work: 3 * time.Second,
		kills: 2, outages: 2, outage: 20 * time.Second, cut: 20 * time.Second, cores: 4,
	}
	fullTrial = trial{
		jobs: 1000, time: 10 * time.Minute, work: 20 * time.Second,
		kills: 25, outages: 4, outage: time.Minute, cut: 2 * time.Minute, crashes: true, cores: 16,
	}
)

// trialDefinitions are the definitions of the jobs.
var trialDefinitions = []string{"files", "cores", "upper", "broken"}

// TestFaults runs jobs at three sites with Slurm, HTCondor and Grid Engine, while programs are killed, controllers are
// down, and links are cut. No job may be lost or run twice, all results must be right, and nothing may be left at the
// sites.
//
// The test is not parallel, because its faults follow the clock, and a process can have only one set of hosts.
func TestFaults(t *testing.T) {
	if !testenv.SoakTier() {
		t.Run("arrays", shortTrial.run)
		return
	}

	packed := fullTrial
	packed.pack = true
	t.Run("arrays", fullTrial.run)
	t.Run("packing", packed.run)
}

func (tr trial) run(t *testing.T) {
	t.Logf("%d jobs with the seed %d", tr.jobs, *seed)
	s := newFederation(t, tr)
	u := s.userIn(t)
	jobs := s.planJobs(rand.New(rand.NewPCG(*seed, 1)), tr)
	faults := s.planFaults(t, rand.New(rand.NewPCG(*seed, 2)), tr)

	start := time.Now()
	var users sync.WaitGroup
	for _, j := range jobs {
		users.Go(func() { u.use(start, j) })
	}
	for _, f := range faults {
		time.Sleep(time.Until(start.Add(f.at)))
		t.Logf("%v: %s", time.Since(start).Round(100*time.Millisecond), f.what)
		f.cause()
	}
	users.Wait()

	u.waitForAll(jobs)
	t.Logf("%v: all jobs have ended", time.Since(start).Round(time.Second))
	for _, site := range s.sites {
		eventually(t, "nothing is left at "+site.name, func() error { return s.checkNothingLeft(t, site) })
	}
	t.Logf("%v: nothing is left", time.Since(start).Round(time.Second))
	for _, j := range jobs {
		u.checkJob(j, s.sites)
	}
	t.Logf("%v: %s", time.Since(start).Round(time.Second), summary(jobs))
	if tr.pack && sharedBatchJobs(jobs) == 0 {
		t.Error("each job had a batch job of its own, want some that shared one")
	}
}

// sharedBatchJobs counts the completed jobs that were not the first in their batch job.
func sharedBatchJobs(jobs []*plannedJob) (shared int) {
	seen := map[string]bool{}
	for _, j := range jobs {
		if j.end != uws.Completed {
			continue
		}
		if seen[j.ranIn+j.batchID] {
			shared++
		}
		seen[j.ranIn+j.batchID] = true
	}
	return shared
}

// plannedJob is a job of TestFaults.
type plannedJob struct {
	definition string
	sites      []string      // where it must run; empty: anywhere
	submit     time.Duration // when
	abort      time.Duration // how long after that; 0: not at all
	seconds    float64       // how long it works
	sizes      []int         // of its files, in bytes
	fail       bool          // it fails at its first start

	ref     userapi.Ref
	end     uws.Phase
	ranIn   string // batch system of its last attempt
	batchID string // there
}

// burst is how many jobs of one definition are submitted at the same time, so that sites can make arrays of them.
const burst = 4

// planJobs plans all jobs. The first ones run each definition at each site.
func (s *federation) planJobs(r *rand.Rand, tr trial) []*plannedJob {
	jobs := make([]*plannedJob, tr.jobs)
	var submit time.Duration
	for i := range jobs {
		if i%burst == 0 {
			submit = time.Duration(r.Int64N(int64(tr.time)))
		}
		j := &plannedJob{definition: trialDefinitions[i/burst%len(trialDefinitions)], submit: submit}
		j.seconds, j.fail = tr.work.Seconds()*r.Float64(), j.definition == "files" && i%2 == 1
		if round := i / burst / len(trialDefinitions); round < len(s.sites) {
			j.sites = []string{s.sites[round].name}
		}
		for range 1 + r.IntN(5) {
			j.sizes = append(j.sizes, r.IntN(1<<(8+r.IntN(15)))) // up to 4 MB, but most files are small
		}
		if i%17 == 2 {
			j.abort, j.seconds = 1+time.Duration(r.Int64N(int64(20*time.Second))), 3600
		}
		jobs[i] = j
	}
	return jobs
}

func (j *plannedJob) submission() userapi.Submission {
	pairs := []string{"seconds", fmt.Sprintf("%.2f", j.seconds), "EXECUTIONDURATION", "1800"}
	if j.definition == "files" {
		pairs = append(pairs, "sizes", strings.Trim(fmt.Sprint(j.sizes), "[]"), "fail", fmt.Sprint(j.fail))
	}
	s := submission(j.definition, pairs...)
	s.Sites = j.sites
	if j.definition == "upper" {
		s.Uploads = []userapi.Upload{upload("text", "text.txt", []byte(j.input()))}
	}
	return s
}

// input returns a text that only this job has.
func (j *plannedJob) input() string {
	return strings.Repeat(fmt.Sprintln("star", j.seconds), 1+j.sizes[0]/32)
}

func (j *plannedJob) wantedEnd() uws.Phase {
	switch {
	case j.abort > 0:
		return uws.Aborted
	case j.definition == "broken":
		return uws.Error
	}
	return uws.Completed
}

// use submits a job, and aborts it if this is planned.
func (u *user) use(start time.Time, j *plannedJob) {
	time.Sleep(time.Until(start.Add(j.submit)))
	key := newKey()
	err := repeat(func() error {
		s := j.submission()
		s.Key = key
		made, err := u.client.Submit(u.Context(), s)
		j.ref = userapi.Ref{Definition: s.Definition, ID: made.ID}
		return err
	})
	if err != nil {
		u.Errorf("submit: %v", err)
		return
	}
	if j.abort == 0 {
		return
	}
	time.Sleep(j.abort)
	if err := repeat(func() error { return u.client.Abort(u.Context(), j.ref) }); err != nil {
		u.Errorf("abort %s: %v", j.ref.ID, err)
	}
}

// repeat repeats a call while the coordinator is not running. The client itself does this for two seconds only.
func repeat(call func() error) error {
	for deadline := time.Now().Add(waitLimit); ; {
		err := call()
		if err == nil || !errors.Is(err, syscall.ECONNREFUSED) || time.Now().After(deadline) {
			return err
		}
	}
}

// fault is the begin or the end of a fault.
type fault struct {
	at    time.Duration
	what  string
	cause func()
}

// planFaults plans all faults in the order of their time.
func (s *federation) planFaults(t *testing.T, r *rand.Rand, tr trial) []fault {
	var all []fault
	// add plans a fault that begins and ends in part i of n parts of the time.
	add := func(i, n int, lasts time.Duration, what string, begin, end func()) {
		part := tr.time / time.Duration(n)
		at := time.Duration(i)*part + time.Duration(r.Int64N(int64(part-lasts)))
		all = append(all, fault{at, what, begin})
		if end != nil {
			all = append(all, fault{at + lasts, what + ": end", end})
		}
	}

	for i := range tr.kills {
		add(i, tr.kills, 0, "kill the coordinator", func() { s.coordinator.kill(); s.startCoordinator(t, "") }, nil)
		for _, site := range s.sites {
			add(i, tr.kills, 0, "kill the agent of "+site.name, func() { site.agent.kill(); s.startSiteAgent(t, site) }, nil)
		}
	}
	for i := range tr.outages {
		if tr.fs != nil {
			add(i, tr.outages, tr.outage, "silence the file server", tr.fs.For(t).Silence, tr.fs.For(t).Answer)
		}
		for k, site := range s.sites {
			c, host := site.cluster, fmt.Sprint(site.host)
			switch turn := (i + k) % 4; {
			case turn == 0, turn == 2 && !tr.crashes:
				add(i, tr.outages, tr.outage, "freeze the controller of "+site.name,
					func() { c.Freeze(site.system.Controller) }, func() { c.Thaw(site.system.Controller) })
			case turn == 2:
				add(i, tr.outages, tr.outage, "kill the controller of "+site.name, site.killController, c.Repair)
			default:
				add(i, tr.outages, tr.cut, "cut the link of "+site.name,
					func() { s.hosts.Run("link", host, "down") }, func() { s.hosts.Run("link", host, "up") })
			}
		}
	}
	slices.SortStableFunc(all, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return all
}

// waitForAll waits until all jobs have ended.
func (u *user) waitForAll(jobs []*plannedJob) {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.Context(), 10*time.Minute)
	defer cancel()
	for _, j := range jobs {
		if j.ref.ID == "" {
			continue // reported by use
		}
		doc, err := u.client.Wait(ctx, j.ref, userapi.WaitOptions{})
		if err != nil {
			u.Errorf("wait for %s: %v", j.ref.ID, err)
		}
		if doc != nil {
			j.end = doc.Phase
		}
	}
}

// checkJob checks phase, attempts and results of a job that has ended. If something is wrong, it prints what the
// programs have logged about the job.
func (u *user) checkJob(j *plannedJob, sites []*batchSite) {
	u.Helper()
	if j.ref.ID == "" {
		return
	}
	job := u.job(j.ref)
	u.verify(job.ID)
	starts, fails := u.codeStarts(u, job.ID), j.fail
	for i, a := range job.Attempts {
		if slices.ContainsFunc(sites, func(site *batchSite) bool { return site.endedByCrash(a) }) {
			u.Logf("job %s: the crash at %s has ended attempt %d", job.ID, a.Site, a.Epoch)
			job.Attempts[i].State = "cancelled"
			wasFirstStart := len(starts) > 0 && strings.Fields(starts[0])[1] == fmt.Sprint(a.Epoch)
			fails = fails && !wasFirstStart
		}
	}
	problems := checkAttempts(job, starts, fails)
	if want := j.wantedEnd(); j.end != want {
		problems = append(problems, fmt.Sprintf("it is %s, want %s", j.end, want))
	}
	if j.end == uws.Completed {
		problems = append(problems, u.checkResults(j)...)
	}
	var last userapi.Attempt
	if n := len(job.Attempts); n > 0 {
		last = job.Attempts[n-1]
	}
	j.ranIn, j.batchID = cmp.Or(last.BatchSystem, "nowhere"), last.BatchID
	if j.end == uws.Error && (last.ExitCode == nil || *last.ExitCode != 99) {
		problems = append(problems, "it did not fail by its own exit code 99")
	}
	if len(problems) == 0 {
		return
	}

	var log strings.Builder
	for line := range strings.Lines(u.readLogs()) {
		if strings.Contains(line, job.ID) {
			log.WriteString(line)
		}
	}
	u.Errorf("job %s: %s\n%+v\n%s", job.ID, strings.Join(problems, "; "), job, log.String())
}

// checkAttempts compares the attempts of a job with the starts of its code, which have the form "job epoch pid".
func checkAttempts(job *userapi.Job, starts []string, fails bool) (problems []string) {
	count := map[string]int{}
	for _, line := range starts {
		count[strings.Fields(line)[1]]++
	}
	failed := 0
	for _, a := range job.Attempts {
		epoch := fmt.Sprint(a.Epoch)
		n := count[epoch]
		delete(count, epoch)
		right := false
		switch a.State {
		case "failed":
			failed++
			right = n == 1
		case "committed":
			right = n == 1
		case "cancelled":
			right = n <= 1
		case "returned":
			right = n == 0
		}
		if !right {
			problems = append(problems, fmt.Sprintf("attempt %s is %s, and its code was started %d times", epoch, a.State, n))
		}
	}
	if len(count) > 0 {
		problems = append(problems, fmt.Sprintf("starts without an attempt: %v", count))
	}
	if job.Phase == string(uws.Completed) && (failed == 1) != fails || failed > 1 {
		problems = append(problems, fmt.Sprintf("%d attempts have failed", failed))
	}
	return problems
}

func (u *user) checkResults(j *plannedJob) (problems []string) {
	u.Helper()
	if j.definition == "files" {
		return u.checkSums(j)
	}
	want := map[string]string{"cores": "2\n", "upper": strings.ToUpper(j.input())}[j.definition]
	if got := u.readResults(j.ref)["answer"]; got != want {
		return []string{fmt.Sprintf("the result is %.80q, want %.80q", got, want)}
	}
	return nil
}

// checkSums compares the content of the results with the SHA-256 that the code has computed.
func (u *user) checkSums(j *plannedJob) (problems []string) {
	u.Helper()
	text, err := os.ReadFile(u.startLog + "." + j.ref.ID)
	if err != nil {
		u.Fatal(err)
	}
	want := map[string]int{}
	for line := range strings.Lines(string(text)) {
		want[strings.Fields(line)[0]]++
	}
	for name, content := range u.readResults(j.ref) {
		sum := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		if want[sum]--; want[sum] < 0 {
			problems = append(problems, fmt.Sprintf("%s has the SHA-256 %s, which the code did not write", name, sum))
		}
	}
	for sum, n := range want {
		if n > 0 {
			problems = append(problems, "no result has the SHA-256 "+sum)
		}
	}
	return problems
}

// summary describes how jobs have ended.
func summary(jobs []*plannedJob) string {
	ends, systems := map[uws.Phase]int{}, map[string]int{}
	for _, j := range jobs {
		ends[j.end]++
		systems[j.ranIn]++
	}
	return fmt.Sprintf("%d jobs: %v in %v", len(jobs), ends, systems)
}

func TestCheckAttempts(t *testing.T) {
	for _, c := range []struct {
		name   string
		states []string
		starts []string
		fails  bool
		right  bool
	}{
		{"once", []string{"committed"}, []string{"j 1 7"}, false, true},
		{"twice", []string{"committed"}, []string{"j 1 7", "j 1 8"}, false, false},
		{"returned, although it ran", []string{"returned", "committed"}, []string{"j 1 7", "j 2 8"}, false, false},
		{"retried", []string{"failed", "committed"}, []string{"j 1 7", "j 2 8"}, true, true},
		{"lost", []string{"lost", "committed"}, []string{"j 2 8"}, false, false},
		{"unknown attempt", []string{"committed"}, []string{"j 1 7", "j 2 8"}, false, false},
		{"did not fail", []string{"committed"}, []string{"j 1 7"}, true, false},
	} {
		job := &userapi.Job{Phase: string(uws.Completed)}
		for i, state := range c.states {
			job.Attempts = append(job.Attempts, userapi.Attempt{Epoch: uint64(i + 1), State: state})
		}
		if problems := checkAttempts(job, c.starts, c.fails); (len(problems) == 0) != c.right {
			t.Errorf("%s: %q", c.name, problems)
		}
	}
}
