package coordinator_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

var chainRounds = flag.Int("chain-rounds", 2, "rounds of TestRandomChains; the number of a round is its seed")

// The sweeps of TestRandomChains, sources first. "sums" gathers "fits", and "late" waits for a single job.
var (
	randomSweeps = []string{"nights", "fits", "plots", "sums", "late"}
	rowSources   = map[string]string{"fits": "nights", "plots": "fits"}
)

// TestRandomChains checks the invariants of sweeps/DESIGN.md after random actions of a user and a site.
func TestRandomChains(t *testing.T) {
	testenv.Slow(t)
	seen := map[string]bool{}
	missing := func() []string {
		return slices.DeleteFunc([]string{
			"retry", "replace", "add a row", "abort a sweep", "abort a job", "fail", "a running job was aborted for its row or source",
			"a completed job was replaced in fits", "a completed job was replaced in plots",
			"a completed job was replaced in sums", "a completed job was replaced outside of sweeps",
			"a failed job was replaced outside of sweeps",
		}, func(event string) bool { return seen[event] })
	}

	rounds, hasSkipped := *chainRounds, false
	for seed := 0; seed < rounds || len(missing()) > 0 && seed < rounds+20 && !hasSkipped && !t.Failed(); seed++ {
		hasSkipped = true // stays so if -run selects other rounds
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			hasSkipped = false
			withChains(t, func(w *chainWorld) {
				r := &randomChains{
					chainWorld: w, random: rand.New(rand.NewPCG(uint64(seed), 0)), seen: seen,
					texts: []string{"0", "0"}, jobs: map[string]*userapi.Job{}, ended: map[string]bool{},
					gathers: map[string]string{},
				}
				r.play(seed%2 == 0)
			})
			t.Logf("has not happened yet: %q", missing())
		})
	}
	if len(missing()) > 0 && !hasSkipped && !t.Failed() {
		t.Errorf("this never happened: %q", missing())
	}
}

// randomChains is one round.
type randomChains struct {
	*chainWorld
	random  *rand.Rand
	seen    map[string]bool   // what has happened, in all rounds
	texts   []string          // of the rows of nights
	ended   map[string]bool   // jobs that the test has failed or aborted
	gathers map[string]string // the sweeps that single jobs were submitted to gather

	// The last look at the coordinator.
	ids  []string // in the order in which they were found
	jobs map[string]*userapi.Job
	rows map[string][]userapi.SweepRow
}

func pick[T any](r *randomChains, list []T) T { return list[r.random.IntN(len(list))] }

func (r *randomChains) play(startsComplete bool) {
	r.ids = []string{r.submit("strict")}
	for _, name := range randomSweeps {
		r.sweep(r.request(name))
	}
	r.look()
	for range 4 {
		r.addFollower()
		r.look()
	}
	for startsComplete && r.runJob(false) {
	}

	for range 30 {
		switch n := r.random.IntN(10); {
		case n < 5:
			for range 1 + r.random.IntN(3) {
				r.runJob(r.random.IntN(4) == 0)
			}
		case n < 6:
			r.addFollower()
		default:
			for range 1 + r.random.IntN(3) { // without a pause, so that they meet the leader's work
				r.change()
			}
		}
		r.look()
	}

	for _, name := range randomSweeps[:4] {
		r.sweep(r.request(name))
		for r.look(); r.runJob(false); {
		}
		if !r.hasCompleted(name) {
			r.T.Fatalf("after a submit without failures, %s has the rows %+v, want all COMPLETED", name, r.rows[name])
		}
	}
	for _, j := range r.jobs {
		if !uws.Phase(j.Phase).Final() {
			r.T.Errorf("job %s is %s (%s) at the end, want all jobs to have ended", j.ID, j.Phase, j.Reason)
		}
	}
}

// request returns the submit of a sweep with its present values.
func (r *randomChains) request(name string) userapi.SubmitSweep {
	s := userapi.SubmitSweep{Name: name, Definition: "strict", Each: []userapi.Each{{Name: "number", Text: "1"}}}
	switch name {
	case "nights":
		var rows []string
		for i, text := range r.texts {
			rows = append(rows, fmt.Sprintf("n%d=%s", i, text))
		}
		s = nights(rows...)
	case "sums":
		s.Values = map[string][]string{"data": {"sweep:fits/answer"}}
	case "late":
		s.Values = map[string][]string{"data": {answerOf(r.ids[0])}}
	default:
		s.Each = []userapi.Each{{Name: "data", Text: "sweep:" + rowSources[name] + "/answer"}}
	}
	s.Replace = true
	return s
}

// did notes an action. The coordinator may refuse it, as it does a retry of rows that only lack their inputs.
func (r *randomChains) did(action, what string, err error) {
	r.T.Logf("%s %s: %v", action, what, err)
	var refusal *userapi.Problem
	if err == nil {
		r.seen[action] = true
	} else if !errors.As(err, &refusal) || refusal.Status >= http.StatusInternalServerError {
		r.T.Fatalf("%s %s: %v", action, what, err)
	}
}

func (r *randomChains) change() {
	ctx, alice, name := r.T.Context(), r.alice(), pick(r, randomSweeps)
	switch n := r.random.IntN(12); {
	case n < 4:
		if change, err := alice.RetrySweep(ctx, name, userapi.RetrySweep{}); err != nil || change.Again > 0 {
			r.did("retry", name, err)
		}
	case n < 7:
		_, err := alice.SubmitSweep(ctx, r.request(name))
		r.did("submit again", name, err)
	case n < 9:
		r.texts[r.random.IntN(len(r.texts))] += "+"
		r.sweep(r.request("nights"))
		r.did("replace", fmt.Sprint(r.texts), nil)
	case n < 10 && len(r.texts) < 3:
		r.texts = append(r.texts, "0")
		r.sweep(r.request("nights"))
		r.did("add a row", "to nights", nil)
	case n < 11:
		r.did("abort a sweep", name, alice.AbortSweep(ctx, name))
	default:
		if open := r.openJobs(true); len(open) > 0 {
			job := pick(r, open)
			r.ended[job] = true
			r.did("abort a job", job, alice.Abort(ctx, userapi.Ref{Definition: "strict", ID: job}))
		}
	}
}

// addFollower submits a single job that gathers a sweep, or waits for another job.
func (r *randomChains) addFollower() {
	gathered := pick(r, randomSweeps[:3])
	source := "sweep:" + gathered + "/answer"
	if open := r.openJobs(true); len(open) > 0 && r.random.IntN(2) == 0 {
		source, gathered = answerOf(pick(r, open)), ""
	}
	form := coordtest.Form("/rest/strict", "data", source, "PHASE", "RUN")
	form.Token = coordtest.Alice
	if a := r.Do(form); a.Status != http.StatusBadRequest { // which is the answer for a sweep with failed rows
		job := coordtest.JobID(r.Want(http.StatusSeeOther, a).Header.Get("Location"))
		r.ids, r.gathers[job] = append(r.ids, job), gathered
		r.did("follow", source+" by "+job, nil)
	}
}

// runJob lets the site end a job, and start another one. It reports whether there was one to end.
func (r *randomChains) runJob(fails bool) bool {
	ready := r.openJobs(false)
	if len(ready) == 0 {
		return false
	}
	job := pick(r, ready)
	if other := pick(r, ready); other != job {
		r.lease(other).Report("running")
	}
	if r.ended[job] = fails; fails {
		r.fail(job)
		r.did("fail", job, nil)
	} else {
		r.complete(job)
		r.did("complete", job, nil)
	}
	r.look()
	return true
}

func isWaiting(j *userapi.Job) bool {
	return slices.ContainsFunc(j.Inputs, func(in userapi.Input) bool { return in.Awaited })
}

func (r *randomChains) openJobs(withWaiting bool) []string {
	return slices.DeleteFunc(slices.Clone(r.ids), func(id string) bool {
		return uws.Phase(r.jobs[id].Phase).Final() || !withWaiting && isWaiting(r.jobs[id])
	})
}

// look waits until the leader has nothing more to do, reads all rows and jobs, and checks them.
func (r *randomChains) look() {
	time.Sleep(2 * time.Second)
	synctest.Wait()

	add := func(id string) {
		if id != "" && !slices.Contains(r.ids, id) {
			r.ids = append(r.ids, id)
		}
	}
	r.rows = map[string][]userapi.SweepRow{}
	sweepOf := map[string]string{} // of the jobs that are in rows
	for _, name := range randomSweeps {
		for row, err := range r.alice().SweepRows(r.T.Context(), name, nil) {
			r.must(err)
			r.rows[name], sweepOf[row.Job] = append(r.rows[name], row), name
			add(row.Job)
		}
	}
	for i := 0; i < len(r.ids); i++ {
		id := r.ids[i]
		if old := r.jobs[id]; old == nil || old.ReplacedBy == "" {
			r.jobs[id] = r.View(id)
			add(r.jobs[id].Replaces)
			add(r.jobs[id].ReplacedBy)
			if old != nil && old.Phase == "EXECUTING" && r.jobs[id].Phase == "ABORTED" && !r.ended[id] {
				r.seen["a running job was aborted for its row or source"] = true
			}
		}
	}

	for _, name := range randomSweeps {
		for i := range r.rows[name] {
			r.checkRow(name, i)
		}
	}
	for _, id := range r.ids {
		r.checkJob(r.jobs[id], sweepOf[id])
	}
}

func (r *randomChains) hasCompleted(sweep string) bool {
	return !slices.ContainsFunc(r.rows[sweep], func(row userapi.SweepRow) bool { return row.Phase != "COMPLETED" })
}

func (r *randomChains) checkRow(sweep string, i int) {
	row := r.rows[sweep][i]
	j, source := r.jobs[row.Job], userapi.SweepRow{Phase: "COMPLETED"}
	if rowSources[sweep] != "" {
		source = r.rows[rowSources[sweep]][i]
	}
	want := func(isTrue bool, what string) {
		if !isTrue {
			r.T.Fatalf("row %d of %s: want %s\nrow: %+v\njob: %+v\nsource: %+v", i, sweep, what, row, j, source)
		}
	}

	if j == nil {
		want(row.Phase == "ABORTED" || !uws.Phase(source.Phase).Final(), "a job, because it has nothing to wait for")
		return
	}
	want(j.Phase == row.Phase && j.ReplacedBy == "", "a job with the row's phase that was not replaced")
	switch {
	case sweep == "nights":
		hasText := func(p userapi.Parameter) bool { return slices.Contains(p.Values, "text "+r.texts[i]) }
		want(slices.ContainsFunc(j.Parameters, hasText), "a job with the text "+r.texts[i])
	case rowSources[sweep] == "" || j.Phase == "ABORTED":
	case j.Phase == "ERROR" && !r.ended[j.ID]:
		want(source.Phase == "ERROR" || source.Phase == "ABORTED", "a new job, because its source has not failed")
	default:
		want(source.Phase == "COMPLETED" && j.Inputs[0].FromJob == source.Job, "the result of the source's current job")
	}
}

// checkJob gets the name of the sweep in whose row the job is, if any.
func (r *randomChains) checkJob(j *userapi.Job, sweep string) {
	want := func(isTrue bool, what string) {
		if !isTrue {
			r.T.Fatalf("job %s: want %s\njob: %+v\nerror: %+v\nrows: %+v", j.ID, what, j, j.Error, r.rows)
		}
	}
	if j.ReplacedBy != "" || j.Sweep != "" && sweep == "" {
		want(uws.Phase(j.Phase).Final(), "it to have ended, because it is not current")
		want(j.ReplacedBy == "" || r.jobs[j.ReplacedBy].Replaces == j.ID, "its new job to link back")
		return
	}
	if old := r.jobs[j.Replaces]; old != nil {
		kind := map[string]string{"COMPLETED": "a completed", "ERROR": "a failed"}[old.Phase]
		place := map[bool]string{true: "outside of sweeps", false: "in " + sweep}[sweep == ""]
		r.seen[kind+" job was replaced "+place] = true
	}
	if j.Phase == "ABORTED" || rowSources[sweep] != "" {
		return
	}

	first := j
	for first.Replaces != "" {
		first = r.jobs[first.Replaces]
	}
	gathered := r.gathers[first.ID]
	if sweep == "sums" {
		gathered = "fits"
	}
	for _, in := range j.Inputs {
		source := r.jobs[in.FromJob]
		switch {
		case in.Awaited && gathered != "":
			want(!r.hasCompleted(gathered), "a start or a new job, because "+gathered+" has completed")
		case in.Awaited:
			for source.ReplacedBy != "" {
				source = r.jobs[source.ReplacedBy]
			}
			want(source.Phase != "COMPLETED", "a start or a new job, because "+source.ID+" has completed")
		case gathered != "":
			isSource := func(row userapi.SweepRow) bool { return row.Job == in.FromJob }
			want(slices.ContainsFunc(r.rows[gathered], isSource), "a new job, because "+in.FromJob+" has left its row")
		default:
			want(source.Phase == "COMPLETED" && source.ReplacedBy == "", "a new job, because "+source.ID+" was replaced")
		}
	}
}
