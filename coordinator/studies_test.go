package coordinator_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// gatheredNights returns a completed job that has gathered two rows, and their jobs.
func (w *chainWorld) gatheredNights() (job string, rows []string) {
	w.sweep(nights("a=<b>", "b=2"))
	rows = w.rowJobs("nights")
	for _, row := range rows {
		w.complete(row)
	}
	job = w.submit("merge", "parts", "sweep:nights/answer")
	w.waitInputs(job)
	w.complete(job)
	return job, rows
}

func TestKeepAllBehindAResult(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		job, rows := w.gatheredNights()
		ctx, until := w.T.Context(), time.Now().AddDate(0, 0, 100).Truncate(time.Second)
		w.must(w.alice().SetDestruction(ctx, w.View(rows[1]).Ref(), until.Add(time.Hour)))
		for _, dryRun := range []bool{true, false} {
			kept, err := w.alice().KeepStudy(ctx, userapi.KeepStudy{ID: job, Until: until, DryRun: dryRun})
			w.must(err)
			if kept.Changed != 2 || kept.Bytes == 0 || kept.Expires.Equal(until) == dryRun || w.View(rows[0]).Destruction.Equal(until) == dryRun {
				w.T.Errorf("dry run %v: %+v; want 2 jobs, which only a real run keeps until %v", dryRun, kept, until)
			}
		}
		if got := w.View(rows[1]).Destruction; !got.After(until) {
			w.T.Errorf("a job that was kept longer expires at %v, want an hour later", got)
		}
		kept, err := w.alice().KeepStudy(ctx, userapi.KeepStudy{ID: "sweep:nights", Until: until.AddDate(5, 0, 0)})
		w.must(err)
		w.WantWords(strings.Join(kept.Warnings, ""), "2 jobs do not allow keeping files that long")

		w.WantWords(w.GetAs(coordtest.Alice, "/jobs/"+job).Text(), "sweep nights", "2 of 2", "text &lt;b&gt;", "/cite/"+job)
		w.WantWords(w.PostAs(coordtest.Alice, "/cite/"+job, http.StatusOK, "days", "200").Text(), "kept longer: 1.", "@misc{strict", "Your storage is not limited")
	})
}

func TestFilesOfAStudyNeedTheirJob(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		job, rows := w.gatheredNights()
		w.must(w.alice().ChangeSharing(w.T.Context(), job, userapi.ChangeSharing{AddUsers: []string{"bob"}}))
		bob, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Bob, HTTPClient: w.Client})
		w.must(err)
		result := w.View(rows[0]).Results[0]
		for _, through := range []string{rows[0], rows[1], job} {
			for _, c := range []*userapi.Client{w.alice(), bob} {
				var got strings.Builder
				err := c.ReadStudyFiles(w.T.Context(), []userapi.StudyFile{{Job: through, SHA256: result.SHA256, Size: result.Size}}, &got)
				if may := c != bob && through != rows[1]; userapi.IsNotFound(err) == may || (got.String() == "of "+rows[0]) != may {
					w.T.Errorf("through %s: %q, %v; want the file: %v", through, &got, err, may)
				}
			}
		}
		for _, path := range []string{"/api/v1/provenance/study/jobs?id=", "/cite/", "/provsap?RESPONSEFORMAT=PROV-SVG&ID="} {
			text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, path+job)).Text()
			if strings.Contains(text, "nights") || strings.Contains(text, rows[0]) || strings.Contains(text, "signature") {
				w.T.Errorf("%s shows bob a sweep that is not shared: %s", path, text)
			}
		}
	})
}
