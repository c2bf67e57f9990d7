package attemptstest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func withStayingCode(c *coordinator.Config) {
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "stays", FS: fstest.MapFS{
		"keeper/number.json": {Data: []byte(`{"type": "number"}`)},
		"keeper/definition.toml": {Data: []byte(`format = 2
name = "keeper"
version = "1.0"
title = "Keeper"
files = ["number.json"]
input = [{ name = "data", file = "data", multiplicity = "0..1", edit = true, schema = "number.json" }]
run.command = ["true"]
output = [{ name = "answer", main = true, file = "answer.txt", stay = true }]
`)}}})
}

// claim lists a file as a result that stays, and commits it. It returns the status of the commit.
func claim(w *coordtest.World, a *coordtest.Attempt, o coordtest.Output) int {
	files := []siteapi.ManifestFile{{Output: o.Output, Path: o.Path, SHA256: o.SHA256(), Size: int64(len(o.Data)), Stays: true}}
	if _, err := w.Site.Call(a.Path()+"/manifest", siteapi.ManifestPart{Files: files}, nil); err != nil {
		w.T.Fatal(err)
	}
	status, _ := w.Site.Call(a.Path()+"/commit", siteapi.CommitRequest{
		Parts: 1, Hash: siteapi.ManifestHash([][]siteapi.ManifestFile{files}), StaySeconds: 3600,
	}, nil)
	return status
}

func TestHashOfResultThatStaysGivesNoAccess(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		private := coordtest.MainOutput("the unpublished result of bob")
		w.Site.Complete(w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN"), private)

		job := w.Run("keeper")
		if status := claim(w, w.TakeLeaseOf(job), private); status != http.StatusOK {
			t.Fatalf("commit: status %d", status)
		}
		user := w.Run("keeper", "data", "consort:"+coordtest.JobID(job)+"/answer")
		for _, path := range []string{job + "/results/answer", job + "/results/answer/answer.txt", user + "/parameters/data",
			"/jobs/" + coordtest.JobID(job) + "/results.zip", "/api/v1/jobs/" + coordtest.JobID(job) + "/results/answer"} {
			w.WantWords(w.Want(http.StatusServiceUnavailable, w.Get(path)).Text(), "on its way")
		}
		if form := w.Want(http.StatusOK, w.Get("/codes/keeper?from="+coordtest.JobID(user))).Text(); strings.Contains(form, "unpublished") {
			t.Error("the form shows the file")
		}
		content := w.TakeLeaseOf(user).Path() + "/content/" + private.SHA256()
		w.Want(http.StatusConflict, w.GetAs(w.Site.Token(), content))

		var answer siteapi.StaysResponse
		ref := siteapi.StayRef{Job: coordtest.JobID(job), Epoch: 1, Output: "answer"}
		w.Site.Call(siteapi.StaysPath, siteapi.StaysRequest{Stays: []siteapi.StayInfo{{StayRef: ref}}}, &answer)
		if len(answer.Send) != 1 {
			t.Fatalf("the site is to do %+v, want it to send one result", answer)
		}
		seal := siteapi.AttemptPath(ref.Job, answer.Send[0].Upload) + "/seal"
		if status, _ := w.Site.Call(seal, siteapi.SealRequest{}, nil); status != http.StatusBadRequest {
			t.Errorf("a seal without the file: status %d, want 400", status)
		}
		var sealed siteapi.SealResponse
		all := siteapi.SealRequest{Files: []siteapi.File{{Path: "x", SHA256: private.SHA256(), Size: int64(len(private.Data))}}}
		if w.Site.Call(seal, all, &sealed); len(sealed.Bad) != 1 {
			t.Errorf("a seal without an upload gave %+v, want the file missing", sealed)
		}
		if status, _ := w.AddSite("lyon").Call(seal, all, nil); status != http.StatusConflict {
			t.Errorf("a seal by another site: status %d, want 409", status)
		}
		w.Want(http.StatusServiceUnavailable, w.Get(job+"/results/answer"))
	})
}

func TestOnlyDeclaredOutputsStay(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t)
	if status := claim(w, w.TakeLeaseOf(w.Run("trial")), coordtest.MainOutput("42")); status != http.StatusBadRequest {
		t.Errorf("commit: status %d, want 400", status)
	}
}

func TestResultOfRevokedSiteIsLost(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t, withStayingCode)
	job := w.Run("keeper")
	claim(w, w.TakeLeaseOf(job), coordtest.MainOutput("42"))
	if err := w.API().RevokeSite(t.Context(), "paris"); err != nil {
		t.Fatal(err)
	}
	w.WantWords(w.Want(http.StatusGone, w.Get(job+"/results/answer")).Text(), "is lost", "paris")
}

func TestOldListOfStaysLosesNothing(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		job := w.Run("keeper")
		attempt, ref := w.TakeLeaseOf(job), siteapi.StayRef{Job: coordtest.JobID(job), Epoch: 1, Output: "answer"}
		answered := make(chan siteapi.StaysResponse)
		go func() {
			var answer siteapi.StaysResponse
			halfStored := []siteapi.StayInfo{{StayRef: ref, Open: true, Damaged: true}}
			w.Site.Call(siteapi.StaysPath, siteapi.StaysRequest{Stays: halfStored, Wait: 50}, &answer)
			answered <- answer
		}()
		synctest.Wait()

		claim(w, attempt, coordtest.MainOutput("42"))
		if answer, stay := <-answered, w.View(job).Results[0].Stay; len(answer.Check) != 1 || stay.State != "kept" {
			t.Errorf("the answer is %+v and the result %+v; want a check of a result that is kept", answer, stay)
		}
	})
}

// TestResultOfOpenAttemptIsNotDeleted: an agent that has lost its journal does not know that the attempt is open, until
// it gets the lease again.
func TestResultOfOpenAttemptIsNotDeleted(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		attempt := w.TakeLeaseOf(w.Run("keeper"))
		open := siteapi.StayRef{Job: attempt.Job, Epoch: attempt.Epoch, Output: "answer"}
		other := siteapi.StayRef{Job: attempt.Job, Epoch: attempt.Epoch + 1, Output: "answer"}

		var answer siteapi.StaysResponse
		list := siteapi.StaysRequest{Stays: []siteapi.StayInfo{{StayRef: open}, {StayRef: other}}}
		if _, err := w.Site.Call(siteapi.StaysPath, list, &answer); err != nil {
			t.Fatal(err)
		}
		if len(answer.Remove) != 1 || answer.Remove[0] != other {
			t.Errorf("the site is to delete %v, want only %v", answer.Remove, other)
		}
	})
}

// TestUnlistedResultIsLostOnlyWhenConfirmed: the agent may have made its list before it stored the result.
func TestUnlistedResultIsLostOnlyWhenConfirmed(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		job := w.Run("keeper")
		if status := claim(w, w.TakeLeaseOf(job), coordtest.MainOutput("42")); status != http.StatusOK {
			t.Fatalf("commit: status %d, want 200", status)
		}
		compare := func(missing ...siteapi.StayRef) (check []siteapi.StayRef, state string) {
			var answer siteapi.StaysResponse
			if _, err := w.Site.Call(siteapi.StaysPath, siteapi.StaysRequest{Missing: missing}, &answer); err != nil {
				t.Fatal(err)
			}
			return answer.Check, w.View(job).Results[0].Stay.State
		}

		ref := siteapi.StayRef{Job: coordtest.JobID(job), Epoch: 1, Output: "answer"}
		if check, state := compare(); len(check) != 1 || check[0] != ref || state != "kept" {
			t.Errorf("an unlisted result is %s, and the site is to check %v; want kept, and %v", state, check, ref)
		}
		if _, state := compare(ref); state != "lost" {
			t.Errorf("a result that the site reports as missing is %s, want lost", state)
		}
	})
}

// TestWhoStartsATransfer: neither HEAD nor a link has a result sent, unless the owner has made the link for that.
func TestWhoStartsATransfer(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		job := w.CreateAs(coordtest.Alice, "keeper", "PHASE", "RUN")
		id := coordtest.JobID(job)
		claim(w, w.TakeLeaseOf(job), coordtest.MainOutput("42"))
		newLink := func(body string) (link userapi.Link) {
			a := w.Want(http.StatusCreated, w.Do(coordtest.Request{
				Method: http.MethodPost, Path: "/api/v1/jobs/" + id + "/links", Token: coordtest.Alice,
				Type: "application/json", Body: strings.NewReader(body),
			}))
			if err := json.Unmarshal(a.Body, &link); err != nil {
				t.Fatal(err)
			}
			return link
		}
		plain, allowing := newLink("{}"), newLink(`{"transfers":true}`)

		store := "/opus/store?ID=" + id + ".answer.1"
		paths := []string{
			job + "/results/answer", "/jobs/" + id + "/results.zip", store, "/api/v1/jobs/" + id + "/results/answer",
		}
		for _, path := range append(paths, allowing.Results[0].URL) {
			w.Want(http.StatusConflict, w.Do(coordtest.Request{Method: http.MethodHead, Path: path, Token: coordtest.Alice}))
		}
		const advice = "ask the owner of the job"
		w.WantWords(w.Want(http.StatusConflict, w.Get(plain.Results[0].URL)).Text(), advice)
		visitor := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
		visitor.Open(http.StatusSeeOther, plain.URL)
		for _, path := range paths[:3] {
			w.WantWords(visitor.Open(http.StatusConflict, path), advice)
		}
		w.WantWords(visitor.Send(coordtest.Form("/rest/trial", "data", "consort:"+id+"/answer", "PHASE", "RUN")).Text(), advice)

		w.WantWords(w.Want(http.StatusServiceUnavailable, w.Get(allowing.Results[0].URL)).Text(), "on its way")
		w.Want(http.StatusServiceUnavailable, w.Get(plain.Results[0].URL))

		other := w.CreateAs(coordtest.Alice, "keeper", "PHASE", "RUN")
		claim(w, w.TakeLeaseOf(other), coordtest.MainOutput("43"))
		store = "/opus/store?ID=" + coordtest.JobID(other) + ".answer.1"
		w.WantWords(w.Want(http.StatusServiceUnavailable, w.GetAs(coordtest.Alice, store)).Text(), "on its way")
	})
}
