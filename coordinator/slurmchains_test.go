package coordinator_test

import (
	"net/http"
	"slices"
	"testing"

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

func TestRetryOutdatesFollowersInSlurm(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useSlurmQueue()
		w.submitArray("reduce")
		rows := w.rowJobs("reduce")
		w.lease(rows[1])
		ref, _ := w.storeInPlace(0)
		follower := w.lease(w.submit(ref, setting.AfterField, "afterany:"+rows[1]))

		w.fail(rows[0])
		_, version := w.storeInPlace(1)
		_, err := w.alice().RetrySweep(w.T.Context(), "reduce", userapi.RetrySweep{Version: version})
		w.must(err)
		w.successor(rows[0])

		waiting := siteapi.AttemptInfo{Job: follower.Job, Epoch: follower.Epoch, Recallable: true}
		running := siteapi.AttemptInfo{Job: rows[1], Epoch: 1}
		isFollower := func(a siteapi.AttemptRef) bool { return a.Job == follower.Job }
		if recalled := w.Site.Poll(0, 0, waiting, running).Recall; !slices.ContainsFunc(recalled, isFollower) {
			w.T.Errorf("the recalled jobs are %v, want the job that names a task by its id", recalled)
		}
		w.WantWords(w.submitArray("stack", "aftercorr:reduce"), "not one array in Slurm")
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

		w.lease(source)
		for range 3 {
			w.Site.TakeLease()
		}
		testenv.WaitFor(w.T, "the array without room for its last task has left Slurm", func() bool {
			return !w.isSlurmArray("red") || !w.isSlurmArray("blue")
		})
	})
}
