package coordinator_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/coordinator/jobs"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func (w *chainWorld) alice() *userapi.Client {
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice, HTTPClient: w.Client})
	w.must(err)
	return c
}

func (w *chainWorld) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// nights returns a sweep with rows, each given as NAME or NAME=TEXT.
func nights(rows ...string) userapi.SubmitSweep {
	table := &userapi.RowsTable{Columns: []string{"row", "text"}}
	for _, row := range rows {
		name, text, _ := strings.Cut(row, "=")
		table.Rows = append(table.Rows, userapi.TableLine{Cells: []string{name, "text " + text}})
	}
	return userapi.SubmitSweep{Name: "nights", Definition: "strict", Rows: table}
}

func (w *chainWorld) sweep(s userapi.SubmitSweep) {
	w.T.Helper()
	_, err := w.alice().SubmitSweep(w.T.Context(), s)
	w.must(err)
}

// rowJobs waits until all rows of a sweep have jobs, none of them an old one, and returns the jobs.
func (w *chainWorld) rowJobs(sweep string, old ...string) (found []string) {
	w.T.Helper()
	testenv.WaitFor(w.T, "the rows of "+sweep+" have jobs", func() bool {
		found = nil
		for row, err := range w.alice().SweepRows(w.T.Context(), sweep, nil) {
			w.must(err)
			found = append(found, row.Job)
		}
		return !slices.ContainsFunc(found, func(job string) bool { return job == "" || slices.Contains(old, job) })
	})
	return found
}

// successor waits until a job is replaced, and returns the new job.
func (w *chainWorld) successor(job string) (next string) {
	w.T.Helper()
	testenv.WaitFor(w.T, "job "+job+" is replaced", func() bool { next = w.View(job).ReplacedBy; return next != "" })
	if got := w.View(next).Replaces; got != job {
		w.T.Errorf("job %s replaces %q, want %s", next, got, job)
	}
	return next
}

// folder waits for an input that is a folder, and returns its files as "path: content".
func (w *chainWorld) folder(job, input string) (files []string) {
	w.T.Helper()
	w.waitInputs(job)
	archive := w.Want(http.StatusOK, w.GetAs(coordtest.Alice, w.path(job)+"/parameters/"+input))
	for r := tar.NewReader(bytes.NewReader(archive.Body)); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		w.must(err)
		if data, _ := io.ReadAll(r); h.Typeflag == tar.TypeReg {
			files = append(files, h.Name+": "+string(data))
		}
	}
}

func (w *chainWorld) wantSame(what string, got []string, want ...string) {
	w.T.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		w.T.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (w *chainWorld) read(path string) string {
	w.T.Helper()
	return w.Want(http.StatusOK, w.GetAs(coordtest.Alice, "/api/v1"+path)).Text()
}

func TestGatherAllRows(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("z", "a"))
		asFolder := w.submit("merge", "parts", "sweep:nights/answer", "folder", "sweep:alice:nights/files")
		asFiles := w.submit("strict", "data", "sweep:nights/answer")
		w.waitReason(asFolder, "waits for sweep nights")
		for reference, want := range map[string]string{
			"sweep:days/answer": `no sweep "days"`, "sweep:nights/image": `does not produce a result "image"`,
			"sweep:nights/": "must be sweep:", "sweep:nights/table": "to use the sweep's own table, write sweep:nights",
		} {
			w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", reference), want)
		}
		w.WantWords(w.refused(http.StatusBadRequest, "strict", "extra", "sweep:nights/answer"), "has 2 rows")
		w.PostAs(coordtest.Bob, "/rest/strict", http.StatusBadRequest, "data", "sweep:alice:nights/answer")

		rows := w.rowJobs("nights")
		for _, job := range slices.Backward(rows) {
			w.complete(job, coordtest.Output{Output: "files", Path: "out/x", Data: []byte("x")},
				coordtest.Output{Output: "files", Path: "out/y", Data: []byte(job)})
		}
		w.wantSame("the parts", w.folder(asFolder, "parts"), "1-z.txt: of "+rows[0], "2-a.txt: of "+rows[1])
		w.wantSame("the folder", w.folder(asFolder, "folder"), "1-z/x: x", "1-z/y: "+rows[0], "2-a/x: x",
			"2-a/y: "+rows[1])
		files := w.lease(asFiles).Inputs
		w.wantSame("the files of format 1", []string{files[0].FileName, files[1].FileName}, "z.txt", "a.txt")

		w.complete(asFolder)
		repeated := w.submit("merge", "parts", "consort:"+asFolder+"/parts")
		w.wantSame("the parts of the repeated job", w.folder(repeated, "parts"), w.folder(asFolder, "parts")...)
		for _, job := range []string{asFolder, asFiles, repeated} {
			w.WantWords(w.read("/jobs/"+job+"/provenance"), rows[0]+".r.answer", rows[1]+".r.answer")
			w.WantWords(w.read("/provenance/lineage?id="+job), `"id":"`+rows[0]+`"`, `"id":"`+rows[1]+`"`)
			w.WantWords(w.read("/provenance/lineage?direction=forth&id="+rows[1]), job)
		}

		w.sendJSON(http.MethodPatch, "/jobs/"+asFolder+"/sharing", `{"addUsers": ["bob"]}`)
		for _, path := range []string{"/jobs/" + asFolder, "/jobs/" + asFolder + "/provenance",
			"/provenance/lineage?id=" + asFolder} {
			text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, "/api/v1"+path)).Text()
			if strings.Contains(text, rows[0]) || strings.Contains(text, "nights") {
				w.T.Errorf("%s names the sweep, which is not shared: %s", path, text)
			}
		}
	})
}

func TestRetryGoesDownTheChain(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a", "b", "c"))
		rows := w.rowJobs("nights")
		gathers, partial := w.submit("merge", "parts", "sweep:nights/answer"),
			w.submit("merge", "parts", "sweep:nights/answer:partial")
		last, ofRow := w.submit("strict", "data", answerOf(gathers)), w.submit("strict", "data", answerOf(rows[1]))
		secret := w.submit("strict", "data", answerOf(rows[1]), "password", "hidden")
		w.sweep(userapi.SubmitSweep{Name: "fits", Definition: "strict",
			Each:   []userapi.Each{{Name: "number", Text: "1"}},
			Values: map[string][]string{"data": {"sweep:nights/answer"}}})
		fit := w.rowJobs("fits")[0]
		w.sendJSON(http.MethodPatch, "/jobs/"+rows[1]+"/sharing", `{"addUsers": ["bob"]}`)
		ofBob := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict", "data", answerOf(rows[1]), "PHASE", "RUN"))

		w.complete(rows[0])
		w.fail(rows[1])
		w.complete(rows[2])
		w.waitError(gathers, "lacks 1 of 3 rows: b (ERROR)", "sweep retry nights", "answer:partial")
		for _, job := range []string{last, ofRow, secret, fit, ofBob} {
			w.waitError(job)
		}
		w.wantSame("the parts without a row", w.folder(partial, "parts"), "1-a.txt: of "+rows[0],
			"3-c.txt: of "+rows[2])
		w.wantSame("the notes", w.View(partial).Notes, "input parts: sweep nights lacks 1 of 3 rows: b (ERROR)")
		w.WantWords(w.refused(http.StatusBadRequest, "merge", "parts", "sweep:nights/answer"), "b (ERROR)")

		_, err := w.alice().RetrySweep(w.T.Context(), "nights", userapi.RetrySweep{})
		w.must(err)
		retried := w.successor(rows[1])
		w.waitReason(w.successor(last), "waits for "+w.successor(gathers))
		w.waitError(w.successor(secret), "password is secret", "--like")
		for _, job := range []string{retried, w.successor(gathers), w.successor(last), w.successor(ofRow),
			w.successor(fit)} {
			w.complete(job)
		}
		w.wantSame("the parts after the retry", w.folder(w.successor(gathers), "parts")[1:2], "2-b.txt: of "+retried)
		w.wantSame("the new jobs of others", []string{w.View(ofBob).ReplacedBy, w.View(partial).ReplacedBy}, "", "")
		w.WantWords(w.read("/jobs/"+gathers+"/provenance"), "fed:replaces", w.successor(gathers))
		w.WantWords(w.GetAs(coordtest.Alice, w.path(retried)).Text(), "<fed:row>b<", "<fed:replaces>"+rows[1])
	})
}

func TestReplacedRowsAreGatheredAgain(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a", "b"))
		rows, slow := w.rowJobs("nights"), w.draft("strict")
		done, runs := w.submit("merge", "parts", "sweep:nights/answer"),
			w.submit("strict", "data", "sweep:nights/answer")
		last := w.submit("strict", "data", answerOf(done))
		waits := w.submit("strict", "data", answerOf(rows[1]), "extra", answerOf(slow))
		for _, job := range []string{rows[0], rows[1], done, last} {
			w.complete(job)
		}
		w.lease(runs).Report("running")

		w.sweep(nights("a", "b", "c"))
		w.complete(w.rowJobs("nights")[2])
		time.Sleep(time.Second)
		synctest.Wait()
		w.wantSame("the new job after a row was added", []string{w.View(done).ReplacedBy}, "")

		changed := nights("a", "b=new")
		changed.Replace = true
		w.sweep(changed)
		w.waitReason(waits, "waits for "+w.successor(rows[1])+", "+slow)
		w.waitReason(w.successor(runs), "waits for sweep nights")
		w.WantPhase(runs, "ABORTED")
		for _, job := range []string{rows[1], done, last} {
			w.complete(w.successor(job))
		}
		w.wantSame("the new parts", w.folder(w.successor(done), "parts")[1:2], "2-b.txt: of "+w.successor(rows[1]))

		changed.Values = map[string][]string{"data": {"sweep:nights/answer"}}
		if _, err := w.alice().SubmitSweep(w.T.Context(), changed); err == nil ||
			!strings.Contains(err.Error(), "cycle") {
			w.T.Errorf("a sweep that gathers itself: got %v, want an error about the cycle", err)
		}
	})
}

// TestGatherManyRows gathers more rows than fit into a command; with -soak, as many as a job can take. The rows reuse
// the results of one job.
func TestGatherManyRows(t *testing.T) {
	count := 250
	if testenv.SoakTier() {
		count = jobs.MaxGathered
	}
	withChains(t, func(w *chainWorld) {
		first := w.submit("strict", "text", "text ")
		w.complete(first)
		var names, want []string
		for i := range count {
			names = append(names, fmt.Sprint("night", count-i))
			want = append(want, fmt.Sprintf("%0*d-%s.txt: of %s", len(fmt.Sprint(count)), i+1, names[i], first))
		}
		s := nights(names...)
		s.Reuse = true
		w.sweep(s)
		job := w.submit("merge", "parts", "sweep:nights/answer")
		w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", "sweep:nights/answer"), "at most 100 files",
			"format 1")
		w.wantSame("the parts", w.folder(job, "parts"), want...)

		rows := w.rowJobs("nights")
		w.WantWords(w.read("/jobs/"+job+"/provenance"), rows[0], rows[count-1])
		w.must(w.alice().DeleteSweep(w.T.Context(), "nights"))
		w.wantSame("the parts after the sweep was deleted", w.folder(job, "parts"), want...)
	})
}
