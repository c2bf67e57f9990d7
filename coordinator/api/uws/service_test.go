package uws_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/schemas"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

const stamp = `format = 2
name = "stamp"
version = "1"
title = "Stamp"
standard = "soda"
run.command = ["/bin/true"]
input = [
  { name = "mask", from = ["url"], required = false },
  { name = "id", from = ["id"], url = "https://archive.example/get?ID={ID}" },
]
parameter = [{ name = "circle", type = "double", arraysize = "3", xtype = "circle", unit = "deg", required = false }]
output = [{ name = "answer", main = true, file = "answer.fits", multiplicity = "0..1" }]
`

func withStamp(c *coordinator.Config) {
	files := fstest.MapFS{"stamp/definition.toml": {Data: []byte(stamp)}}
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "stamp", FS: files})
}

// operate sends a request of the operator to the JSON API.
func operate(w *coordtest.World, route, body string) {
	w.T.Helper()
	method, path, _ := strings.Cut(route, " ")
	a := w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: coordtest.Operator, Type: "application/json",
		Body: strings.NewReader(body),
	})
	if a.Status >= http.StatusMultipleChoices {
		w.T.Fatalf("%s: got %d %s, want success", route, a.Status, a.Text())
	}
}

// TestLinksKeepTheirEntrance follows a job through each form of its address.
func TestLinksKeepTheirEntrance(t *testing.T) {
	w := coordtest.NewWorld(t)
	for _, list := range []string{"/vo/trial/async", "/auth/vo/trial/async", "/auth/rest/trial"} {
		redirect := func(path string, pairs ...string) string {
			return w.PostAs(coordtest.Alice, path, http.StatusSeeOther, pairs...).Header.Get("Location")
		}
		read := func(path string) string { return w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text() }

		job := redirect(list, "number", "7")
		id := coordtest.JobID(job)
		if again := redirect(job+"/phase", "PHASE", "RUN"); job != w.URL+list+"/"+id || again != job {
			t.Errorf("%s redirects to %s and %s, want a job in that list", list, job, again)
		}
		w.Site.Complete(job, coordtest.MainOutput("42"))
		result := job + "/results/answer/answer.txt"
		w.WantWords(read(job), `href="`+result+`"`)
		w.WantWords(read(result), "42")
		w.WantWords(read(list), `href="`+job+`"`)
		w.WantWords(read(w.URL+"/provsap?ID="+job), id)

		next := redirect("/rest/trial", "data", result)
		w.WantWords(read(next+"/parameters/data"), "42") // the link is a reference, and no URL to download
		if back := redirect(job, "ACTION", "DELETE"); back != w.URL+list {
			t.Errorf("deleting %s redirects to %s, want its list", job, back)
		}
	}
}

func TestSyncWaitsAgainAtItsEntrance(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		for _, path := range []string{"/vo/trial/sync", "/auth/vo/trial/sync", "/auth/sync/trial"} {
			again := w.Want(http.StatusSeeOther, w.GetAs(coordtest.Alice, path)).Header.Get("Location")
			if !strings.HasPrefix(again, w.URL+path+"/j") {
				t.Errorf("%s redirects to %s, want an address below it", path, again)
			}
			w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
			w.WantWords(w.Want(http.StatusOK, w.GetAs(coordtest.Alice, again)).Text(), "42")
		}
	})
}

// TestUploadThatExpectsContinue: the server handles such a request twice.
func TestUploadThatExpectsContinue(t *testing.T) {
	w := coordtest.NewWorld(t)
	r := coordtest.Form("/auth/vo/trial/async", "number", "7")
	r.Token, r.Header = coordtest.Alice, http.Header{"Expect": {"100-continue"}}
	w.WantWords(w.Want(http.StatusSeeOther, w.Do(r)).Header.Get("Location"), "/auth/vo/trial/async/j")
}

func TestCapabilitiesOfACode(t *testing.T) {
	w := coordtest.NewWorld(t, withStamp)
	for base, isSODA := range map[string]bool{"/vo/trial": false, "/vo/stamp@1": true, "/auth/vo/stamp": true} {
		a := w.Want(http.StatusOK, w.GetAs(coordtest.Alice, base+"/capabilities"))
		for _, endpoint := range []string{"async", "sync", "capabilities", "availability"} {
			w.WantWords(a.Text(), ">"+w.URL+base+"/"+endpoint+"<")
		}
		if strings.Count(a.Text(), "<accessURL") != strings.Count(a.Text(), w.URL+base+"/") {
			t.Errorf("%s: got %s, want only siblings", base, a.Text())
		}
		for _, id := range []string{"SODA#sync-1.0", "SODA#async-1.0"} {
			if strings.Contains(a.Text(), id) != isSODA {
				t.Errorf("%s: got %s, want %s: %t", base, a.Text(), id, isSODA)
			}
		}
	}

	for _, path := range []string{"/capabilities", "/vo/trial/capabilities"} {
		header := w.Want(http.StatusOK, w.Do(coordtest.Request{Method: "HEAD", Path: path})).Header
		if _, err := http.ParseTime(header.Get("Last-Modified")); err != nil || header.Get("WWW-Authenticate") == "" {
			t.Errorf("%s: got %v, want Last-Modified and the ways to log in", path, header)
		}
	}
}

func TestSODA(t *testing.T) {
	w := coordtest.NewWorld(t, withStamp)
	descriptor := w.Want(http.StatusOK, w.Get("/descriptor/stamp"))
	w.WantWords(descriptor.Text(), `value="ivo://ivoa.net/std/SODA#sync-1.0"`, `value="`+w.URL+`/vo/stamp/sync"`,
		`value="application/fits"`, `name="CIRCLE"`, `ucd="pos.outline;obs"`,
		`ucd="meta.ref.url;meta.curation" value="" ref="obs_publisher_did"`)
	if testenv.SlowTier() {
		schemas.Validate(t, schemas.VOTable, descriptor.Body)
	}
	w.WantWords(w.GetAs(coordtest.Alice, "/auth/descriptor/stamp").Text(), `value="`+w.URL+`/auth/vo/stamp/sync"`)

	attempt, answer := startSync(w, coordtest.Request{Method: "GET", Path: "/vo/stamp/sync?ID=a&POS=CIRCLE+1+-2+0.5"})
	if got := attempt.Parameters; len(got) != 1 || got[0].Name != "circle" || got[0].Values[0] != "1 -2 0.5" {
		t.Errorf("the site got %v, want the circle", got)
	}
	attempt.Commit(siteapi.Facts{})
	w.Want(http.StatusNoContent, answer())

	for query, want := range map[string]string{
		"ID=a&BAND=1+2":                  "UsageError: ",
		"ID=a&ID=b":                      "MultiValuedParamNotSupported: ",
		"ID=a&CIRCLE=1+2+3&circle=4+5+6": "MultiValuedParamNotSupported: ",
	} {
		if got := w.Want(http.StatusBadRequest, w.Get("/vo/stamp/sync?"+query)).Text(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q at the start", query, got, want)
		}
	}

	draft := w.Create("stamp", "ID", "a")
	w.WantWords(w.PostAs("", draft+"/phase", http.StatusBadRequest, "PHASE", "RUN", "BAND", "1 2").Text(), "such a cut")
	w.WantPhase(draft, "PENDING")
}

// TestJobWaitsForNewerAgent: an agent of the release before cannot read a definition with a new key.
func TestJobWaitsForNewerAgent(t *testing.T) {
	w := coordtest.NewWorld(t, withStamp)
	w.Site.ChangePoll = func(r *siteapi.PollRequest) {
		r.Capabilities.Features = siteapi.FeatureLevels(definition.LevelFloor)
	}
	job, plain := w.Run("stamp", "ID", "a"), w.Run("trial")
	w.Site.Complete(plain)
	if leases := w.Site.Poll(1, 0).Leases; len(leases) > 0 {
		t.Errorf("the old agent got %+v, want no job of the new code", leases)
	}
	w.WantReason(job, "paris: it needs a newer consort-agent")

	w.Site.ChangePoll = nil
	w.TakeLeaseOf(job)
}
