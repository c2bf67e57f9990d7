package coordinator_test

import (
	"net/http"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// useSlurmQueue gives the world a personal site to whose Slurm arrays and dependencies are left.
func (w *chainWorld) useSlurmQueue() {
	w.useOwnSlurm()
	change := w.Site.ChangePoll
	w.Site.ChangePoll = func(r *siteapi.PollRequest) {
		change(r)
		r.Capabilities.Features = append(r.Capabilities.Features, siteapi.FeatureSite("den.alice"))
	}
	w.Site.Poll(0, 0)
}

// submitArray submits the tasks 1 and 2 of a new script, and returns why they are not one array in Slurm.
func (w *chainWorld) submitArray(name string, after ...string) string {
	ref, _ := w.storeInPlace(0)
	array := userapi.SubmitSweep{Name: name, Definition: ref, Each: []userapi.Each{{Name: "task", Text: "1,2"}}}
	if after != nil {
		array.Settings = map[string][]string{setting.AfterField: after}
	}
	change, err := w.alice().SubmitSweep(w.T.Context(), array)
	w.must(err)
	return change.NoSlurmArray
}

func (w *chainWorld) isSlurmArray(name string) bool {
	sweep, err := w.alice().Sweep(w.T.Context(), name)
	w.must(err)
	return sweep.SlurmArray
}

// accept lets Slurm take a job.
func (w *chainWorld) accept(job, id string) *coordtest.Attempt {
	a := w.lease(job)
	report := siteapi.Report{State: "submitted", Facts: siteapi.Facts{BatchID: id}}
	if status, err := w.Site.Call(a.Path()+"/report", report, nil); err != nil {
		w.T.Fatalf("the report has the status %d: %v", status, err)
	}
	return a
}

// acceptArray submits an array, and returns the jobs of its two tasks.
func (w *chainWorld) acceptArray(name, id string, after ...string) []string {
	w.submitArray(name, after...)
	rows := w.rowJobs(name)
	w.accept(rows[0], id+"_1")
	w.accept(rows[1], id+"_2")
	return rows
}

func (w *chainWorld) submitAfter(after string, options ...string) string {
	ref, _ := w.storeInPlace(0, options...)
	return w.submit(ref, setting.AfterField, after)
}

// giveUp returns a job as its agent does at DependencyNeverSatisfied.
func (w *chainWorld) giveUp(job string) {
	request := siteapi.ReturnRequest{Reason: siteapi.NeverSatisfied}
	if status, err := w.Site.Call(w.lease(job).Path()+"/return", request, nil); err != nil {
		w.T.Fatalf("the return has the status %d: %v", status, err)
	}
}

func (w *chainWorld) retryArray(name string) error {
	_, version := w.storeInPlace(1)
	_, err := w.alice().RetrySweep(w.T.Context(), name, userapi.RetrySweep{Version: version})
	return err
}

func (w *chainWorld) wantRefusal(err error, words ...string) {
	w.T.Helper()
	if err == nil {
		w.T.Fatalf("the request has succeeded, want a refusal with %q", words)
	}
	w.WantWords(err.Error(), words...)
}

func TestRetryWaitsForFollowersInSlurm(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		rows := w.acceptArray("reduce", "7")
		ofTask := w.accept(w.submitAfter("afterany:"+rows[1]), "8").Job
		ofArray := w.accept(w.submitAfter("afterany:reduce"), "9").Job

		w.fail(rows[0])
		w.wantRefusal(w.retryArray("reduce"), "consort job wait "+ofArray, "consort job abort "+ofArray)
		limit := userapi.SweepLimits{MaxFailures: new(1)}
		w.wantRefusal(w.alice().ResumeSweep(w.T.Context(), "reduce", limit), "--max-failures")

		w.change(ofArray, "/phase", "PHASE", "ABORT")
		w.must(w.retryArray("reduce"))
		retry := w.successor(rows[0])
		if !w.View(ofTask).SlurmKeepsQueue {
			w.T.Error("want the follower of the other task to stay in Slurm")
		}
		w.WantWords(w.submitArray("stack", "aftercorr:reduce"), "not one array in Slurm")

		// The array 7 has a failure, which Slurm would count.
		w.accept(retry, "10_1")
		w.lease(retry).Commit(siteapi.Facts{})
		ref, _ := w.storeInPlace(0, "--hold")
		w.WantWords(w.refused(http.StatusBadRequest, ref, setting.AfterField, "reduce"), "Slurm cannot wait for sweep reduce")
	})
}

func TestRetryLooksDownTheChain(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		reduce := w.acceptArray("reduce", "7")
		stack := w.acceptArray("stack", "8", "aftercorr:reduce")
		last := w.accept(w.submitAfter("afterany:stack"), "9").Job

		w.fail(reduce[0])
		w.giveUp(stack[0])
		w.waitError(stack[0], "cannot be satisfied")
		w.wantRefusal(w.retryArray("reduce"), "consort job wait "+last)
	})
}

func TestTaskThatMissedItsArrayKeepsFollowerInConsort(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		w.submitArray("reduce")
		rows := w.rowJobs("reduce")
		w.lease(rows[0])
		w.accept(rows[1], "7_2")
		follower := w.submitAfter("reduce")
		w.waitReason(follower, "waits for sweep reduce to complete")

		w.fail(rows[0])
		w.lease(rows[1]).Commit(siteapi.Facts{})
		w.waitError(follower, "has completed only 1 of 2 rows")
		if attempts := w.View(follower).Attempts; len(attempts) > 0 {
			w.T.Errorf("the follower has the attempts %v, want none", attempts)
		}
	})
}

func TestJobThatSlurmGaveUpIsNotSubmittedAgain(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		ref, _ := w.storeInPlace(0)
		first := w.accept(w.submit(ref), "7").Job
		second := w.accept(w.submitAfter(first, "-d afterok:3"), "8").Job

		w.giveUp(second)
		w.lease(first).Commit(siteapi.Facts{})
		w.waitError(second, "DependencyNeverSatisfied")
	})
}

func TestNothingStartsAfterJobThatNeverRan(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		rows := w.acceptArray("reduce", "7")
		w.fail(rows[0])
		w.fail(rows[1])
		skipped := w.submitAfter("reduce")
		w.submitArray("stack", "reduce")

		var followers []string
		for _, after := range []string{"afterany:" + skipped, "afternotok:stack", "after:stack_1"} {
			job := w.submitAfter(after)
			w.waitError(job, "has never run")
			followers = append(followers, job)
		}

		ref, _ := w.storeInPlace(0)
		refused := w.submit(ref)
		w.fail(refused)
		w.waitError(w.submitAfter("afterany:"+refused), "has never run")

		w.must(w.retryArray("reduce"))
		for _, job := range followers {
			w.successor(job)
		}
	})
}

func TestAbortEndsChainOfFailedJob(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		rows := w.acceptArray("reduce", "7")
		w.fail(rows[0])
		w.lease(rows[1]).Commit(siteapi.Facts{})
		w.submitArray("stack", "reduce")
		w.submitArray("plot", "reduce")
		stack := w.rowJobs("stack")
		plot := w.rowJobs("plot")
		aborted := w.submitAfter("reduce")
		late := w.submitAfter("reduce")
		for _, job := range []string{stack[0], stack[1], plot[0], plot[1], aborted, late} {
			w.waitError(job, "cannot be satisfied")
		}

		w.change(aborted, "/phase", "PHASE", "ABORT")
		w.change(plot[0], "/phase", "PHASE", "ABORT")
		w.must(w.alice().AbortSweep(w.T.Context(), "stack"))
		w.must(w.retryArray("reduce"))
		w.successor(plot[1])
		next := w.successor(late)
		w.change(late, "/phase", "PHASE", "ABORT")
		w.WaitPhase(next, "ABORTED")

		testenv.WaitFor(w.T, "the rows of stack count as aborted", func() bool {
			sweep, err := w.alice().Sweep(w.T.Context(), "stack")
			return err == nil && sweep.Counts.Aborted == 2
		})
		for _, job := range []string{stack[0], stack[1], plot[0], aborted} {
			if view := w.View(job); view.ReplacedBy != "" || view.Phase != "ERROR" {
				w.T.Errorf("the aborted job is %s and replaced by %q, want ERROR and no new job", view.Phase, view.ReplacedBy)
			}
		}
	})
}

func TestOptionsThatNeedSlurmsQueue(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		elsewhere := w.draft("probe")
		waiting := w.submitAfter(elsewhere)
		ref, _ := w.storeInPlace(0)
		inSlurm := w.accept(w.submit(ref), "7").Job

		for _, option := range []string{"--hold", "--dependency=singleton", "--dependency=afterany:3"} {
			ref, _ := w.storeInPlace(0, "-J other", option)
			w.WantWords(w.refused(http.StatusBadRequest, ref, setting.AfterField, elsewhere), option, "cannot wait for job "+elsewhere)
			w.WantWords(w.refused(http.StatusBadRequest, ref, setting.AfterField, waiting), option, waiting+", which waits in Consort")

			array := userapi.SubmitSweep{Name: "scan", Definition: ref, Each: []userapi.Each{{Name: "task", Text: "1,2"}}}
			array.MaxFailures = new(1)
			_, err := w.alice().SubmitSweep(w.T.Context(), array)
			w.wantRefusal(err, option, "jobs of their own")

			w.accept(w.submit(ref, setting.AfterField, inSlurm), "8")
		}

		ref, _ = w.storeInPlace(0, "-d singleton")
		w.WantWords(w.refused(http.StatusBadRequest, ref), "consort job wait "+waiting)
		w.change(waiting, "/phase", "PHASE", "ABORT")

		w.submitArray("early")
		tasks := w.rowJobs("early")
		w.lease(tasks[0])
		w.lease(tasks[1])
		w.WantWords(w.refused(http.StatusBadRequest, ref), "consort sweep wait early")
		w.accept(tasks[0], "9_1")
		w.submit(ref)
	})
}

// With a limit below 10, no jobs are kept in reserve.
func TestArraysShareSmallJobLimit(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		w.sendJSON(http.MethodPatch, "/users/alice", `{"maxJobs": 4}`)
		ref, _ := w.storeInPlace(0)
		source := w.submit(ref)
		for _, name := range []string{"red", "blue"} {
			if why := w.submitArray(name, source); why != "" {
				w.T.Fatalf("%s is no array, because %s", name, why)
			}
			w.rowJobs(name)
		}

		w.accept(source, "7")
		for range 3 {
			w.Site.TakeLease()
		}
		testenv.WaitFor(w.T, "the array without room for its last task has left Slurm", func() bool {
			return !w.isSlurmArray("red") || !w.isSlurmArray("blue")
		})
	})
}
