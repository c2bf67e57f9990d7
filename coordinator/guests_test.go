package coordinator_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"uuid"

	"consort/coordinator"
	"consort/coordinator/api"
	"consort/coordinator/coordtest"
	"consort/shared/ids"
	"consort/shared/testenv"
)

// TestCodesOfGuests: a guest of consort dev runs only the examples, and the codes that the owner has allowed.
func TestCodesOfGuests(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.Auth.AnonymousOperator = true
		c.Auth.GuestCodes = []string{"probe"}
		c.Origins = []string{portalOrigin}
		c.Owner = &api.Owner{Made: func(net.Conn) bool { return false }, Token: "secret"}
	})
	owner, guest := http.Header{"Authorization": {"Bearer secret"}}, http.Header{}

	w.Want(http.StatusCreated, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"probe"}`))
	w.Want(http.StatusNotFound, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"trial"}`))
	w.Want(http.StatusNotFound, sendWith(w, http.Header{"Origin": {portalOrigin}}, "GET", "/api/v1/definitions/trial", ""))

	const rule = `{"kind":"definition","name":"trial","groups":["anonymous"]}`
	w.Want(http.StatusUnauthorized, sendWith(w, guest, "PUT", "/api/v1/access", rule))
	w.Want(http.StatusNoContent, sendWith(w, owner, "PUT", "/api/v1/access", rule))
	w.Want(http.StatusCreated, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"trial"}`))
}

// TestGuestsAreStrangers: two guests do the same work with the same files. One of them then asks every route about all
// that it has or can guess, and learns no id of the other.
func TestGuestsAreStrangers(t *testing.T) {
	testenv.Slow(t)
	t.Run("anonymous = true", func(t *testing.T) { newStrangers(t, coordtest.WithGuests).wantNoLeak(t) })
	t.Run("consort dev", func(t *testing.T) {
		newStrangers(t, func(c *coordinator.Config) {
			c.Auth.AnonymousOperator = true
			c.Owner = &api.Owner{Made: func(net.Conn) bool { return false }, Token: "secret"}
		}).wantNoLeak(t)
	})
	t.Run("one person finds them", func(t *testing.T) {
		leaks := strings.Join(newStrangers(t).leaks(), "\n")
		for _, want := range []string{
			"/api/v1/jobs?", "/opus/rest/", "/api/v1/sweeps?", "/api/v1/uploads?", "/api/v1/events", "/account?",
			"/provenance/jobs", "/provenance/content/", "/provenance/users", "/provenance/computed", "/provenance/impact",
			"/provenance/retractions", "/provsap", "/prov/tables/", "a job that reuses", "a job after a prefix",
		} {
			if !strings.Contains(leaks, want) {
				t.Errorf("%s shows no job even to its owner, so the test would miss a leak there", want)
			}
		}
	})
}

// strangers is a coordinator with two guests.
type strangers struct {
	*privacy
	first, second *owner
	secrets       []string // the ids of the first
}

func newStrangers(t *testing.T, change ...func(*coordinator.Config)) *strangers {
	w := &strangers{privacy: startPrivacy(t, change...)}
	w.first, w.second = &owner{name: "anonymous", salt: uuid.NewV4().String()}, &owner{name: "anonymous", salt: uuid.NewV4().String()}
	for _, o := range []*owner{w.first, w.second} {
		w.create(o, "RUN") // it is not retracted, and so can be reused
		w.Site.Complete(o.jobs[0], coordtest.MainOutput(o.text("result")))
		w.runJobs(o)
	}

	// The first guest goes on with a result of the second, who has told its id.
	next := w.Create(w.first.privateCode(), "PHASE", "RUN", "data", "consort:"+w.second.jobs[0]+"/answer")
	w.Site.Complete(next, coordtest.MainOutput("more"))
	w.first.jobs = append(w.first.jobs, coordtest.JobID(next))

	for _, o := range []*owner{w.first, w.second} {
		w.create(o, "RUN")
		w.create(o, "")
		w.collect(o)
		w.addSweep(o)
	}
	upload := w.Want(http.StatusCreated,
		w.Do(coordtest.Request{Method: http.MethodPost, Path: "/api/v1/uploads", Header: tusHeader()}))
	w.secrets = slices.Concat(w.first.jobs,
		[]string{w.first.values["sweep"][0], w.first.salt, path.Base(upload.Header.Get("Location"))})
	return w
}

var cursorText = regexp.MustCompile(`(?:"next":"|cursor=)([\w-]+)`)

// secretIn returns an id of the first guest that an answer has, also inside a cursor.
func (w *strangers) secretIn(a *coordtest.Answer) string {
	text := fmt.Sprint(a.Header) + a.Text()
	for _, m := range cursorText.FindAllStringSubmatch(text, -1) {
		position, _ := base64.RawURLEncoding.DecodeString(m[1])
		text += string(position)
	}
	for _, secret := range w.secrets {
		if strings.Contains(text, secret) {
			return secret
		}
	}
	return ""
}

// leaks returns the requests of the second guest whose answers have an id of the first.
func (w *strangers) leaks() (found []string) {
	check := func(request string, a *coordtest.Answer) {
		if secret := w.secretIn(a); secret != "" && !strings.Contains(request, secret) {
			found = append(found, request+" shows "+secret)
		}
	}

	own, prefix := w.second.jobs[0], w.first.jobs[0][:ids.JobLen-1]
	w.second.queries = append(w.second.queries, "q="+prefix, "search="+prefix, "id="+prefix, "owner=consort:guest",
		"id=agt:user.consort_x3A_guest", "shared=true", "limit=1", "limit=1&id=ent:"+own+".r.answer",
		"id=job:"+own+"&direction=both&same=true", "ID=job:"+own+"&DIRECTION=FORTH&DEPTH=ALL&AGENT=true")
	w.second.values["id"] = append(slices.Clone(w.second.values["id"]), prefix)
	for _, request := range w.requests(w.second) {
		check(request, w.Get(request))
	}
	for _, sha := range w.second.values["sha256"] {
		request := "/api/v1/provenance/content/" + sha + "?limit=1"
		check(request, w.Get(request))
	}

	code := w.second.privateCode()
	reusing := w.Do(w.second.request("RUN", "true"))
	check("the answer to a job that reuses", reusing)
	w.Do(coordtest.Request{Method: http.MethodDelete, Path: "/api/v1/jobs/" + own})
	reusing = w.Want(http.StatusSeeOther, w.Do(w.second.request("RUN", "true")))
	check("a job that reuses", w.Get("/api/v1/jobs/"+coordtest.JobID(reusing.Header.Get("Location"))))
	check("a job like an earlier one", w.Do(w.second.request("RUN", "")))
	if after := w.Post("/rest/"+code, "RESOURCE_AFTER", prefix); after.Status == http.StatusSeeOther {
		found = append(found, "a job after a prefix is accepted")
	}
	check("/api/v1/events", w.firstEvents())
	return found
}

// firstEvents returns what the stream of all own jobs sends before it waits.
func (w *strangers) firstEvents() *coordtest.Answer {
	answer, err := w.Client.Get(w.URL + "/api/v1/events")
	if err != nil {
		w.T.Fatal(err)
	}
	defer answer.Body.Close()

	var text []byte
	for lines := bufio.NewScanner(answer.Body); lines.Scan() && !strings.HasPrefix(lines.Text(), "id:"); {
		text = append(text, lines.Bytes()...)
	}
	return &coordtest.Answer{Body: text}
}

func (w *strangers) wantNoLeak(t *testing.T) {
	for _, leak := range w.leaks() {
		t.Errorf("%s, want nothing of another guest", leak)
	}

	job := w.first.jobs[0]
	const notice = "has no owner, so it is in no list"
	for request, want := range map[string]string{
		"/jobs/" + job: notice, "/sweeps/" + w.first.text("sweep") + w.first.salt: notice, "/jobs": "are in no list",
		"/api/v1/jobs/" + job + "/results/answer":              w.first.text("result"),
		"/opus/rest/" + w.first.privateCode() + "/" + job:      w.first.text("label"),
		"/api/v1/provenance/lineage?id=job:" + w.first.jobs[4]: w.first.jobs[4],
	} {
		if a := w.Get(request); !strings.Contains(a.Text(), want) {
			t.Errorf("%s: status %d without %q, want the full address to work", request, a.Status, want)
		}
	}
}

// TestNamesOfGuests: guests share their names and keys, so they cannot use one that another guest could guess. A hash
// gives them no file.
func TestNamesOfGuests(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.WithGuests)
	for name, want := range map[string]struct{ asKey, asName int }{
		"night-042":                        {400, 400},
		"periodogramofallunpublishedstars": {400, 400},
		"PERIODOGRAMOFALLUNPUBLISHEDSTARS": {400, 400},
		"night-" + uuid.Nil().String():     {400, 400},
		"night-" + uuid.NewV4().String():   {201, 201},
		ids.NewKey():                       {201, 400},
		"8f14e45fceea467fa0e64f1b2c3d4e5f": {201, 400},
	} {
		key := tusHeader()
		key.Set("Idempotency-Key", name)
		sweep := fmt.Sprintf(`{"name":%q,"definition":"probe","each":[{"name":"text","text":"a,b"}]}`, name)
		w.Want(want.asKey, sendWith(w, key, "POST", "/api/v1/jobs", `{"definition":"probe"}`))
		w.Want(want.asKey, w.Do(coordtest.Request{Method: http.MethodPost, Path: "/api/v1/uploads", Header: key}))
		w.Want(want.asName, sendWith(w, http.Header{}, "POST", "/api/v1/sweeps", sweep))
	}

	job := w.Create("trial", "PHASE", "RUN")
	w.Site.Complete(job, coordtest.MainOutput("unpublished"))
	result := w.View(job).Results[0]
	files := fmt.Sprintf(`{"files":[{"sha256":%q,"size":%d}]}`, result.SHA256, result.Size)
	a := w.Want(http.StatusOK, sendWith(w, http.Header{}, "POST", "/api/v1/sweeps/"+uuid.NewV4().String()+"/missing", files))
	if !strings.Contains(a.Text(), result.SHA256) {
		t.Errorf("the missing files are %s, want also the result of another guest", a.Text())
	}
}
