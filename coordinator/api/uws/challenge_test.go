package uws_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/ids"
)

func wantChallenge(t *testing.T, what string, a *coordtest.Answer) {
	t.Helper()
	if a.Status != http.StatusUnauthorized || !strings.HasPrefix(a.Header.Get("WWW-Authenticate"), "Basic ") {
		t.Errorf("%s: got %d %s, want 401 with a challenge", what, a.Status, a.Text())
	}
}

func TestLoginPrefixAlwaysChallenges(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := coordtest.JobID(w.Create("trial"))
	for _, path := range []string{
		"/sync/trial", "/rest/trial", "/rest/trial/" + job, "/vo/trial/sync", "/vo/trial/async", "/vo/trial/capabilities",
		"/descriptor/trial", "/capabilities", "/availability", "/provsap?ID=job:" + job,
	} {
		wantChallenge(t, "GET "+path, w.Get("/auth"+path))
		wantChallenge(t, "POST "+path, w.Post("/auth"+path))
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, "/auth/api/v1/jobs"))
}

// TestGuestCannotTellWhichCodesExist compares the answers for a restricted code with those for an unknown one.
func TestGuestCannotTellWhichCodesExist(t *testing.T) {
	for name, anonymous := range map[string]bool{"server with guests": true, "server without guests": false} {
		w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = anonymous })
		operate(w, "PUT /access", `{"kind":"definition","name":"trial","users":["alice"]}`)
		paths := []string{"/sync/CODE", "/descriptor/CODE", "/vo/CODE/sync", "/vo/CODE/capabilities", "/vo/CODE/availability"}
		own := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial"))
		for _, list := range []string{"/rest/CODE", "/rest/CODE@9", "/vo/CODE/async", "/opus/rest/CODE", "/opus/uws/CODE"} {
			paths = append(paths, list)
			for _, job := range []string{own, ids.NewJob(time.Now()), "a1b2c3", "a%2Fb"} {
				paths = append(paths, list+"/"+job, list+"/"+job+"/error", list+"/"+job+"/results/answer", "/sync/CODE/"+job)
			}
		}
		paths = append(paths, "/opus/jdl/CODE", "/opus/jdl/CODE/json", "/opus/jdl/CODE/script")

		for _, path := range paths {
			for _, method := range []string{"GET", "POST", "DELETE"} {
				ask := func(code string) *coordtest.Answer {
					return w.Do(coordtest.Request{Method: method, Path: strings.Replace(path, "CODE", code, 1)})
				}
				hidden, unknown := ask("trial"), ask("nothing")
				if hidden.Status != unknown.Status || hidden.Text() != unknown.Text() {
					t.Errorf("%s: %s %s: got %d %q, want %d %q as for an unknown code", name, method, path,
						hidden.Status, hidden.Text(), unknown.Status, unknown.Text())
				}
				if method == "GET" {
					wantChallenge(t, name+": "+path, hidden)
				}
			}
		}
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/rest/nothing"))
	}
}

func TestGuestNamesAJobInAnInput(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	w.Site.Complete(job, coordtest.MainOutput("42"))
	id := coordtest.JobID(job)

	for _, path := range []string{"/rest/trial", "/sync/trial", "/vo/trial/sync", w.Create("trial") + "/parameters"} {
		for _, field := range [][]string{
			{"data", "consort:" + id + "/answer"}, {"data", job + "/results/answer"},
			{"data", w.URL + "/opus/rest/trial/" + id + "/results/answer"}, {"data", "sweep:scan/answer"},
			{"RESOURCE_AFTER", id},
		} {
			wantChallenge(t, path+" with "+field[1], w.Post(path, field...))
			w.PostAs(coordtest.Bob, "/rest/trial", http.StatusBadRequest, field...)
		}
	}
	wantChallenge(t, "/opus", w.Post("/opus/rest/trial", "data", "consort:"+id+"/answer"))
	for _, node := range []string{id, "ent:" + id + ".r.answer"} {
		wantChallenge(t, "/opus/provsap for "+node, w.Get("/opus/provsap?ID="+node))
	}
}

// TestDeletedJobOfAGuest: no login would bring it back, so a client must not ask its user for one.
func TestDeletedJobOfAGuest(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := w.Create("trial")
	id := coordtest.JobID(job)
	w.PostAs("", job, http.StatusSeeOther, "ACTION", "DELETE")

	for _, list := range []string{"/rest/trial/", "/vo/trial/async/", "/opus/rest/trial/"} {
		for _, below := range []string{"", "/phase", "/error", "/results/answer", "/stdout", "/provjson", "/rocrate"} {
			if a := w.Get(list + id + below); a.Status != http.StatusNotFound {
				t.Errorf("%s: got %d %s, want 404", list+id+below, a.Status, a.Text())
			}
		}
		w.Want(http.StatusNotFound, w.Do(coordtest.Request{Method: "DELETE", Path: list + id}))
		w.PostAs("", list+id+"/phase", http.StatusNotFound, "PHASE", "RUN")
	}
	w.Want(http.StatusNotFound, w.Get("/sync/trial/"+id))
	w.Want(http.StatusNotFound, w.Get("/opus/provsap?ID="+id))
	w.PostAs("", "/rest/trial", http.StatusBadRequest, "data", "consort:"+id+"/answer")
}
