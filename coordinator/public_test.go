package coordinator_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// closed begins the content of all files that the public must not get.
const closed = "CLOSED-"

// publicWorld has a server without guests, on which alice may make results public.
type publicWorld struct {
	*chainWorld
	earlier, result string // see runPair
}

func newPublicWorld(t *testing.T) *publicWorld {
	w := &publicWorld{chainWorld: newChainWorld(t, func(c *coordinator.Config) {
		c.Auth.Anonymous = false
		c.Auth.OneAnonymous = false
	})}
	w.sendJSON(http.MethodPost, "/groups", `{"name": "hess", "publicResults": true}`)
	w.sendJSON(http.MethodPatch, "/users/alice", `{"groups": ["hess"], "fullName": "Alice Ångström"}`)
	return w
}

func withPublic(t *testing.T, test func(*publicWorld)) {
	coordtest.FakeTime(t, func(t *testing.T) { test(newPublicWorld(t)) })
}

func (w *publicWorld) client(token string) *userapi.Client {
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: token, HTTPClient: w.Client})
	w.must(err)
	return c
}

// runWithUpload runs a job of alice that has an upload, a log, and the outputs answer, files/out/a and files/out/b.
// prefix begins the content of the outputs.
func (w *publicWorld) runWithUpload(prefix string, fields map[string]string) string {
	w.T.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		w.must(form.WriteField(name, value))
	}
	w.must(form.WriteField("PHASE", "RUN"))
	part, err := form.CreateFormFile("extra", "mask.dat")
	w.must(err)
	_, _ = io.WriteString(part, closed+"upload of "+fields["text"])
	w.must(form.Close())

	created := w.Want(http.StatusSeeOther, w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/rest/strict", Token: coordtest.Alice, Type: form.FormDataContentType(), Body: &body,
	}))
	job := coordtest.JobID(created.Header.Get("Location"))
	a := w.lease(job)
	a.Commit(siteapi.Facts{Logs: []siteapi.Log{a.StoreLog("stdout", closed+"log of "+fields["text"])}},
		coordtest.MainOutput(prefix+"answer"),
		coordtest.Output{Output: "files", Path: "out/a", Data: []byte(prefix + "a")},
		coordtest.Output{Output: "files", Path: "out/b", Data: []byte(prefix + "b")})
	return job
}

func (w *publicWorld) runPair() {
	w.earlier = w.runWithUpload(closed, map[string]string{"text": "reduce"})
	w.result = w.runWithUpload("public ", map[string]string{"text": "fit", "data": answerOf(w.earlier), "RUNID": "Crab"})
}

func (w *publicWorld) publish(job string, r userapi.MakePublic) *userapi.PublicPlan {
	w.T.Helper()
	plan, err := w.alice().PlanPublic(w.T.Context(), job, r)
	w.must(err)
	r.Confirmation = plan.Confirmation
	_, err = w.alice().MakePublic(w.T.Context(), job, r)
	w.must(err)
	return plan
}

func (w *publicWorld) wantError(err error, words ...string) {
	w.T.Helper()
	if err == nil {
		w.T.Fatalf("got no error, want one with %q", words)
	}
	w.WantWords(err.Error(), words...)
}

func (w *publicWorld) public(path string) string {
	w.T.Helper()
	return w.Want(http.StatusOK, w.GetAs("", path)).Text()
}

// browse follows no redirect.
func (w *publicWorld) browse(path string) *coordtest.Answer {
	return w.Do(coordtest.Request{Method: http.MethodGet, Path: path, Header: http.Header{"Accept": {"text/html"}}})
}

// closedTexts asks all routes about some jobs, and returns the files with closed content that a reader has got.
func (w *publicWorld) closedTexts(token string, jobs ...string) []string {
	w.T.Helper()
	routes, err := w.RouteList()
	w.must(err)
	about := &owner{values: map[string][]string{
		"id": jobs, "job": jobs, "list": {"strict", "merge"}, "code": {"strict"}, "kind": {"job"}, "local": jobs,
		"result": {"answer", "files", "result", "stdout"}, "stream": {"stdout"}, "*": {"out/a", "out/b", "answer.txt"},
		"name": {"extra", "data", "parts"}, "key": {"wrong"}, "entity": {jobs[0] + ".answer.1", jobs[0] + ".extra.1"},
	}}
	queries := []string{"", "result=answer", "result=files&path=out/a", "input=extra", "log=stdout", "show=files", "data=1"}

	var paths []string
	for _, r := range routes {
		route := route{r.Method, r.Path}
		isAboutJob := strings.Contains(r.Path, ":id") || strings.Contains(r.Path, ":local")
		isSlow := route.isStream() || strings.Contains(r.Path, "png") // such images show what provsvg has
		if r.Method != http.MethodGet || isSlow || !isAboutJob || strings.Contains(r.Path, "/uploads/") {
			continue
		}
		for _, path := range (&privacy{World: w.World}).paths(route, about) {
			for _, query := range queries {
				paths = append(paths, path+"?"+query)
			}
		}
	}
	for _, job := range jobs {
		paths = append(paths, "/provsap?DEPTH=ALL&MEMBERS=true&ID="+job, "/provsap?RESPONSEFORMAT=RO-CRATE&DATA=1&ID="+job,
			"/api/v1/provenance/study/jobs?id="+job, "/api/v1/provenance/diff?a="+job+"&b="+jobs[0],
			"/opus/store?ID="+job+".answer.1", "/opus/store?ID="+job+".extra.1")
	}

	var found []string
	for _, path := range paths {
		a := w.GetAs(token, path)
		if a.Status >= http.StatusInternalServerError {
			w.T.Errorf("%s: got the status %d: %.200s", path, a.Status, a.Body)
		}
		found = append(found, closedIn(a.Body)...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// closedIn searches a text, or the files of a ZIP archive.
func closedIn(data []byte) (found []string) {
	if archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil {
		for _, file := range archive.File {
			content, _ := fs.ReadFile(archive, file.Name) // a folder has none
			found = append(found, closedIn(content)...)
		}
		return found
	}

	for _, rest := range strings.Split(string(data), closed)[1:] {
		end := strings.IndexFunc(rest+".", func(r rune) bool { return r != ' ' && (r < 'a' || r > 'z') })
		found = append(found, rest[:end])
	}
	return found
}

func TestPublicGetsOnlyNamedFiles(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		w.runPair()
		w.wantSame("the owner's files", w.closedTexts(coordtest.Alice, w.earlier, w.result),
			"a", "answer", "b", "log of fit", "log of reduce", "upload of fit", "upload of reduce")
		w.Want(http.StatusUnauthorized, w.GetAs("", w.path(w.result)+"/results/answer"))

		w.publish(w.result, userapi.MakePublic{})
		w.WantWords(w.public(w.path(w.result)+"/results/answer"), "public answer")
		for _, token := range []string{"", coordtest.Bob} {
			w.wantSame("the closed files of a stranger", w.closedTexts(token, w.earlier, w.result))
		}

		w.must(w.alice().ChangeSharing(w.T.Context(), w.result, userapi.ChangeSharing{AddUsers: []string{"bob"}}))
		w.wantSame("the files of a reader of the last job", w.closedTexts(coordtest.Bob, w.earlier, w.result),
			"log of fit", "upload of fit")

		w.publish(w.result, userapi.MakePublic{Files: []string{
			"consort:" + w.earlier + "/files/out/a", "consort:" + w.earlier + "/input:extra", w.result + "/stdout",
		}})
		w.wantSame("the named files", w.closedTexts("", w.earlier, w.result), "a", "log of fit", "upload of reduce")
	})
}

func TestPublicFilesInOtherJobs(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		w.runPair()
		w.publish(w.result, userapi.MakePublic{Files: []string{w.earlier + "/files/out/a"}})

		for _, reference := range []string{
			w.result + "/extra", w.result + "/data", w.earlier + "/extra", w.earlier + "/answer", w.earlier + "/result",
			w.earlier + "/files", w.earlier + "/files/out/b",
		} {
			w.PostAs(coordtest.Bob, "/rest/strict", http.StatusBadRequest, "data", "consort:"+reference)
		}
		w.CreateAs(coordtest.Bob, "strict", "data", answerOf(w.result), "data", "consort:"+w.earlier+"/files/out/a")

		first := w.submit("strict", "text", "same")
		w.complete(first)
		second := w.submit("strict", "data", answerOf(first))
		w.complete(second)
		w.publish(second, userapi.MakePublic{})
		again := w.CreateAs(coordtest.Bob, "strict", "text", "same", "REUSE", "true", "PHASE", "RUN")
		if from := w.View(again).ReusedFrom; from != "" {
			w.T.Errorf("bob's job has the results of %s, whose files are not public; want it to run", from)
		}

		wanted := userapi.StudyFile{Job: w.earlier, SHA256: coordtest.MainOutput(closed + "answer").SHA256(), Size: 13}
		upload := w.View(w.result).Inputs[1]
		for _, file := range []userapi.StudyFile{wanted, {Job: w.result, SHA256: upload.SHA256, Size: upload.Size}} {
			body := fmt.Sprintf(`{"files": [{"job": %q, "sha256": %q, "size": %d}]}`, file.Job, file.SHA256, file.Size)
			for token, status := range map[string]int{coordtest.Alice: http.StatusOK, coordtest.Bob: http.StatusNotFound, "": http.StatusNotFound} {
				w.Want(status, w.Do(coordtest.Request{
					Method: http.MethodPost, Path: "/api/v1/provenance/study/files", Token: token, Type: "application/json",
					Body: strings.NewReader(body),
				}))
			}
		}
	})
}

func TestPlanOfPublicResult(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		ctx := w.T.Context()
		ofBob := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict", "text", "of bob", "PHASE", "RUN"))
		w.complete(ofBob)
		w.must(w.client(coordtest.Bob).ChangeSharing(ctx, ofBob, userapi.ChangeSharing{AddUsers: []string{"alice"}}))
		w.earlier = w.runWithUpload(closed, map[string]string{
			"text": "reduce", "password": "hunter2", "data": answerOf(ofBob), "RUNID": "of https://archive.example/a?token=hunter2",
		})
		w.result = w.runWithUpload("public ", map[string]string{"text": "fit", "data": answerOf(w.earlier), "RUNID": "Crab"})

		_, err := w.client(coordtest.Bob).PlanPublic(ctx, ofBob, userapi.MakePublic{})
		w.wantError(err, "--public-results")
		_, err = w.client(coordtest.Operator).PlanPublic(ctx, w.result, userapi.MakePublic{})
		w.wantError(err, "only the owner")
		_, err = w.alice().PlanPublic(ctx, w.draft("strict"), userapi.MakePublic{})
		w.wantError(err, "only a COMPLETED job")
		for _, file := range []string{ofBob + "/answer", w.earlier, w.earlier + "/nothing", w.result + "/input:data"} {
			_, err = w.alice().PlanPublic(ctx, w.result, userapi.MakePublic{Files: []string{file}})
			w.wantError(err, "is not among the files")
		}

		plan, err := w.alice().PlanPublic(ctx, w.result, userapi.MakePublic{})
		w.must(err)
		var listed []string
		for _, job := range plan.Jobs {
			for _, f := range job.Files {
				if f.Public {
					listed = append(listed, strings.TrimPrefix(f.Reference, "consort:"+w.result))
				}
			}
		}
		slices.Sort(listed)
		w.wantSame("the public files of the plan", listed, "/answer", "/files/out/a", "/files/out/b")
		w.WantWords(fmt.Sprint(plan), "Alice Ångström (2000). Crab. ", "text = reduce", "it ends at 1 job")

		more := userapi.MakePublic{Files: []string{w.earlier + "/answer"}, Confirmation: plan.Confirmation}
		_, err = w.alice().MakePublic(ctx, w.result, more)
		w.wantError(err, "not confirmed")
		w.Want(http.StatusUnauthorized, w.GetAs("", w.path(w.result)))

		w.publish(w.result, userapi.MakePublic{})
		history := w.public("/provsap?DEPTH=ALL&ID=" + url.QueryEscape(plan.Result.Identifier))
		w.WantWords(history, w.earlier, "reduce", coordtest.MainOutput(closed+"answer").SHA256(), "redacted")
		page := w.browse("/public/" + w.result).Text()
		w.WantWords(page, "that you may not read, are left out")
		for _, hidden := range []string{"hunter2", ofBob, "of bob"} {
			if strings.Contains(history+page+w.public("/api/v1/jobs/"+w.earlier)+fmt.Sprint(plan), hidden) {
				w.T.Errorf("the public history or its plan has %q, want that hidden", hidden)
			}
		}
	})
}

func TestPublicResultOutlivesItsOwner(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		ctx := w.T.Context()
		w.runPair()
		w.publish(w.result, userapi.MakePublic{Author: "A. Ångström; B. Baade"})
		for _, job := range []string{w.earlier, w.result} {
			w.WantWords(w.PostAs(coordtest.Alice, w.path(job), http.StatusForbidden, "ACTION", "DELETE").Text(), "--stop --public")
			w.change(job, "/destruction", "DESTRUCTION", time.Now().Add(time.Minute).UTC().Format(time.RFC3339))
		}
		w.wantError(w.alice().WithdrawPublic(ctx, w.earlier), "stays public in the history of job "+w.result)
		w.sendJSON(http.MethodPost, "/removals", `{"kind": "user", "name": "alice"}`)

		time.Sleep(5 * time.Minute)
		w.WaitPhase(w.earlier, "ARCHIVED")
		w.WantWords(w.public(w.path(w.result)+"/results/answer"), "public answer")
		w.WantWords(w.public("/provsap?DEPTH=ALL&ID="+w.result), "reduce", coordtest.MainOutput(closed+"answer").SHA256())
		landing := w.Want(http.StatusSeeOther, w.browse("/id/job/"+w.result)).Header.Get("Location")
		w.WantWords(w.Want(http.StatusOK, w.browse(landing)).Text(), "A. Ångström; B. Baade (2000). Crab.", "@misc", w.earlier)
		w.WantWords(w.Want(http.StatusOK, w.browse("/public/"+w.earlier)).Text(), "A step of a public result")
		record := w.Want(http.StatusSeeOther, w.GetAs("", "/id/job/"+w.result)).Header.Get("Location")
		w.WantWords(w.public(record), `"fed:publicAuthor":"A. Ångström; B. Baade"`, "reduce")

		w.wantError(w.client(coordtest.Bob).WithdrawPublic(ctx, w.result), "no right")
		w.must(w.client(coordtest.Operator).WithdrawPublic(ctx, w.result))
		w.Want(http.StatusUnauthorized, w.GetAs("", w.path(w.result)+"/results/answer"))
		if left := time.Until(w.View(w.result).Destruction); left.Round(time.Hour) != 30*24*time.Hour {
			w.T.Errorf("the files of the withdrawn result expire in %v, want 30 days", left)
		}
		w.Want(http.StatusGone, w.browse("/public/"+w.earlier))

		w.PostAs(coordtest.Operator, w.path(w.result), http.StatusSeeOther, "ACTION", "DELETE")
		for _, path := range []string{landing, "/jobs/" + w.result} {
			if page := w.Want(http.StatusGone, w.browse(path)).Text(); !strings.Contains(page, "was withdrawn") || strings.Contains(page, "Crab") {
				w.T.Errorf("%s: want a page that says that the result was withdrawn, and no more; got %s", path, page)
			}
		}
		w.WantWords(w.Want(http.StatusGone, w.GetAs("", "/id/job/"+w.result)).Text(), "was withdrawn")
	})
}

func TestTwoPublicResultsShareAJob(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		w.runPair()
		other := w.submit("strict", "data", answerOf(w.earlier))
		w.complete(other)
		for _, job := range []string{w.result, other} {
			w.publish(job, userapi.MakePublic{Files: []string{w.earlier + "/answer"}})
		}

		w.must(w.alice().WithdrawPublic(w.T.Context(), w.result))
		w.public(w.path(w.earlier) + "/results/answer")
		if expires := w.View(w.earlier).Destruction; !expires.IsZero() {
			w.T.Errorf("a file of the other result expires on %v, want never", expires)
		}

		w.must(w.alice().WithdrawPublic(w.T.Context(), other))
		w.publish(w.result, userapi.MakePublic{})
		w.Want(http.StatusNotFound, w.GetAs("", w.path(w.earlier)+"/results/answer"))
	})
}

func TestOnlyConfirmedJobsArePublic(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		w.runPair()
		last := w.submit("strict", "data", answerOf(w.result))
		w.complete(last)
		w.publish(last, userapi.MakePublic{})
		w.submit("strict", "data", answerOf(w.earlier))
		if uses := w.public("/provsap?DEPTH=ALL&DIRECTION=FORTH&ID=" + w.earlier); strings.Contains(uses, "redacted") {
			w.T.Errorf("the public learns of a private job that uses a result, want nothing of it:\n%s", uses)
		}

		w.must(w.alice().WithdrawPublic(w.T.Context(), last))
		w.PostAs(coordtest.Alice, w.path(w.result), http.StatusSeeOther, "ACTION", "DELETE")
		if plan := w.publish(last, userapi.MakePublic{}); len(plan.Jobs) != 1 {
			w.T.Errorf("the plan has %d jobs, want it to end at the deleted job", len(plan.Jobs))
		}
		w.Want(http.StatusUnauthorized, w.GetAs("", w.path(w.earlier)))
		w.Want(http.StatusNotFound, w.browse("/public/"+w.earlier))
		w.PostAs(coordtest.Alice, w.path(w.earlier), http.StatusSeeOther, "ACTION", "DELETE")
	})
}

func TestPublicResultOfReusedJob(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		ofBob := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict", "text", "same", "PHASE", "RUN"))
		w.complete(ofBob)
		w.must(w.client(coordtest.Bob).ChangeSharing(w.T.Context(), ofBob, userapi.ChangeSharing{AddUsers: []string{"alice"}}))
		again := w.submit("strict", "text", "same", "REUSE", "true")
		w.publish(again, userapi.MakePublic{})

		page := w.browse("/public/" + again).Text()
		w.WantWords(page, "that you may not read, are left out")
		if strings.Contains(page, ofBob) {
			w.T.Errorf("the page names the private job %s, want only a note that the history is incomplete", ofBob)
		}
	})
}

func TestPublicResultOfSweep(t *testing.T) {
	withPublic(t, func(w *publicWorld) {
		sweep := nights("z=first", "a=second")
		sweep.Settings = userapi.Fields{"RUNID": {"survey"}}
		w.sweep(sweep)
		merged := w.submit("merge", "parts", "sweep:nights/answer")
		rows := w.rowJobs("nights")
		for _, job := range rows {
			w.lease(job).Commit(siteapi.Facts{}, coordtest.MainOutput(closed+"row"))
		}
		w.complete(merged)

		plan := w.publish(merged, userapi.MakePublic{})
		if plan.JobCount != 3 || len(plan.Jobs) != 2 {
			w.T.Fatalf("the plan has %d jobs in %d entries, want 3 jobs, with one entry for both rows", plan.JobCount, len(plan.Jobs))
		}
		w.WantWords(strings.Join(plan.Jobs[1].Facts, "\n"), "sweep: nights\n", "label: survey\n", "number = 1\n",
			"private file consort:JOB/answer\n", "job "+rows[0]+": row: z; text = text first")
		if page := w.browse("/public/" + merged).Text(); !strings.Contains(page, "sweep nights") || strings.Contains(page, "/sweeps/") {
			w.T.Errorf("want the rows as one step, without a link to the private sweep; got %s", page)
		}
		w.WantWords(w.public("/provsap?DEPTH=ALL&ID="+merged), rows[0]+".r.answer", "text first", "text second")
		w.wantSame("the closed files", w.closedTexts(coordtest.Bob, merged, rows[0]))
		w.PostAs(coordtest.Bob, "/rest/merge", http.StatusBadRequest, "parts", "consort:"+merged+"/parts")
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/api/v1/sweeps/alice:nights"))

		w.wantError(w.alice().DeleteSweep(w.T.Context(), "nights"), "a row of sweep nights is part of a public result")
		w.must(w.alice().WithdrawPublic(w.T.Context(), merged))
		w.must(w.alice().DeleteSweep(w.T.Context(), "nights"))
	})
}
