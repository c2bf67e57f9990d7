package coordinator_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/setting"
	"consort/shared/userapi"
)

func (w *chainWorld) after(dependencies ...string) string {
	w.T.Helper()
	var pairs []string
	for _, d := range dependencies {
		pairs = append(pairs, setting.AfterField, d)
	}
	return w.submit("strict", pairs...)
}

func TestAfterJobs(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		good, bad := w.submit("strict"), w.submit("strict")
		both, either := w.after(good[:20], bad), w.after(bad+"?"+good)
		anyEnd, rescue, needless := w.after("afterany:"+bad), w.after("afternotok:"+bad), w.after("afternotok:"+good)
		started := w.after("after:" + good)
		w.waitReason(both, "waits for job "+good+" to complete, and for 1 more")
		w.waitReason(started, "waits for job "+good+" to start")
		w.wantSame("dependencies", w.View(both).After, "afterok:"+good, "afterok:"+bad)
		w.WantWords(w.GetAs(coordtest.Alice, "/jobs/"+both).Text(), "afterok:"+good, "Depends on")

		w.fail(bad)
		w.waitError(both, "afterok cannot be satisfied", bad)
		w.waitReason(either, "waits for job "+good+" to complete")
		w.complete(anyEnd)
		w.complete(rescue)
		reuses := w.submit("strict", setting.AfterField, good, "REUSE", "true")
		w.waitReason(reuses, "waits for job "+good+" to complete")

		w.lease(good).Report("running")
		time.Sleep(10 * time.Second)
		w.complete(started)
		w.complete(good)
		w.complete(either)
		w.waitError(needless, "has completed")
		w.WaitPhase(reuses, "COMPLETED")
	})
}

func TestAfterAnAbortWaitsForTheSite(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a"))
		row := w.rowJobs("nights")[0]
		running := w.lease(row)
		running.Report("running")
		next := []string{w.after("afterany:" + row), w.after("afterany:nights"), w.after("afternotok:nights_a")}

		w.change(row, "/phase", "PHASE", "ABORT")
		synctest.Wait()
		for _, job := range next {
			w.WantWords(w.View(job).Reason, "has not stopped at its site")
		}

		w.fail(row)
		time.Sleep(10 * time.Second)
		for _, job := range next {
			w.complete(job)
		}
	})
}

func TestAfterSweepFollowsRetries(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a=1", "b_2=2"))
		rows := w.rowJobs("nights")
		second := nights("b_2=3", "a=4")
		second.Name = "second"
		second.Settings = map[string][]string{setting.AfterField: {"aftercorr:nights"}}
		w.sweep(second)
		paired := w.rowJobs("second")
		all, ofRow, cleanup := w.after("sweep:nights"), w.after("nights_b_2"), w.after("afterany:nights")
		last := w.after(all)

		w.complete(rows[0])
		time.Sleep(10 * time.Second)
		w.complete(paired[1])
		w.waitReason(paired[0], "waits for the same row of sweep nights to complete")
		w.WantWords(w.GetAs(coordtest.Alice, "/api/v1/sweeps/second").Text(), "waits for the same row")
		w.fail(rows[1])
		w.waitError(all, "only 1 of 2 rows", "consort sweep retry nights")
		for _, job := range []string{ofRow, last, paired[0]} {
			w.waitError(job, "did not complete")
		}
		w.complete(cleanup)

		w.sendJSON(http.MethodPost, "/sweeps/alice:nights/retry", "{}")
		w.waitReason(w.successor(last), "waits for job "+w.successor(all)+" to complete")
		w.complete(w.successor(rows[1]))
		for _, job := range []string{all, ofRow, last, paired[0]} {
			w.complete(w.successor(job))
		}
		w.wantSame("new jobs of those that ran", []string{w.View(cleanup).ReplacedBy, w.View(paired[1]).ReplacedBy}, "", "")
	})
}

func TestAfterIsChecked(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a"))
		ofBob := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict"))
		for text, want := range map[string]string{
			ofBob: "no job or sweep", "singleton": "no job or sweep", "nights?": "no job or sweep",
			"nights_z": "has no row", "aftercorr:nights": "use afterok", strings.Repeat("nights?", 100): "at most 100",
		} {
			w.WantWords(w.refused(http.StatusBadRequest, "strict", setting.AfterField, text), want)
		}

		draft := w.draft("strict")
		waits := w.after(draft, "nights")
		cycle := w.PostAs(coordtest.Alice, w.path(draft)+"/parameters", http.StatusBadRequest, setting.AfterField, waits)
		w.WantWords(cycle.Text(), "cycle")

		w.change(draft, "", "ACTION", "DELETE")
		w.waitError(waits, "cannot be satisfied", draft)
	})
}

func TestAfterIsHiddenFromReaders(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a"))
		row := w.rowJobs("nights")[0]
		waits := w.after("nights")
		w.sendJSON(http.MethodPatch, "/jobs/"+waits+"/sharing", `{"addUsers": ["bob"]}`)
		source := w.View(row).Sweep
		check := func() {
			synctest.Wait()
			for _, path := range []string{"/jobs/" + waits, userapi.APIPrefix + "/jobs/" + waits, w.path(waits)} {
				text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, path)).Text()
				if strings.Contains(text, "nights") || strings.Contains(text, source) {
					t.Errorf("%s names a sweep that its reader may not know", path)
				}
			}
		}

		check()
		w.fail(row)
		w.waitError(waits, "nights")
		check()
	})
}
