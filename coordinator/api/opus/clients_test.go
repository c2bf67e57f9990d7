package opus_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// These tests make the calls of the known clients of OPUS. That of a portal's page is scripts/browser/opus.mjs.

func TestPythonClient(t *testing.T) {
	for _, prefix := range []string{"/rest", "/uws"} {
		t.Run(prefix[1:], func(t *testing.T) {
			w := newWorld(t)
			guest, list := w.as("", ""), w.base+prefix+"/Split_Table"
			// follow cuts the client's own address off a location, as the client does.
			follow := func(location string) document {
				t.Helper()
				rest, ok := strings.CutPrefix(location, list)
				if !ok {
					t.Fatalf("the location %s does not begin with %s", location, list)
				}
				return guest.read(list + rest)
			}

			draft := follow(guest.postParts(list, "T", "100.0", "t", "7", "phase", "new", "table@data/in.txt", "a\nb\n"))
			job := list + "/" + draft.ID
			w.wantValues(draft, "T", "100.0", "t", "7", "phase", "new", "table", job+"/parameters/table")
			if got := follow(guest.postParts(job+"/phase", "PHASE", "RUN")); draft.Phase != "PENDING" || got.Phase != "QUEUED" {
				t.Errorf("the job is %s, then %s; want PENDING, then QUEUED", draft.Phase, got.Phase)
			}
			w.complete(job)

			done := guest.read(job + "?WAIT=30&PHASE=EXECUTING")
			if want := "summary part_00 part_01 stdout stderr provjson provxml provsvg"; ids(done.Results) != want {
				t.Fatalf("the results are %q, want %q", ids(done.Results), want)
			}
			for i, want := range []string{"two parts\n", "first\n", "second\n", "out\n", "", `"activity"`, "<prov:", "<svg"} {
				r := done.Results[i]
				got := guest.get(http.StatusOK, r.Href).Text()
				if !strings.HasPrefix(r.Href, w.base) || !strings.Contains(got, want) {
					t.Errorf("%s at %s has %.80q, want %q at the old address", r.ID, r.Href, got, want)
				}
			}

			second := follow(guest.postParts(list, "PHASE", "RUN"))
			if got := follow(guest.postParts(list+"/"+second.ID+"/phase", "PHASE", "ABORT")); got.Phase != "ABORTED" {
				t.Errorf("after ABORT, the job is %s", got.Phase)
			}
			if got := guest.read(list + "?PHASE=COMPLETED&LAST=5").Jobs; len(got) != 1 || got[0].Href != job {
				t.Errorf("the completed jobs are %v, want %s", got, job)
			}
			deleted := guest.send(http.StatusSeeOther, coordtest.Request{Method: http.MethodDelete, Path: job})
			if got := ids(follow(deleted.Header.Get("Location")).Jobs); got != second.ID {
				t.Errorf("after the deletion, the list has %q, want %s", got, second.ID)
			}
			guest.get(http.StatusNotFound, done.Results[0].Href)
		})
	}
}

func TestDataPortal(t *testing.T) {
	w := newWorld(t)
	var application userapi.Token
	added := w.as("operator", coordtest.Operator).send(http.StatusCreated, coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/tokens", Type: "application/json",
		Body: strings.NewReader(`{"application": "archive", "codes": ["split-table"]}`),
	})
	if err := json.Unmarshal(added.Body, &application); err != nil {
		t.Fatal(err)
	}
	user, other := w.as("1042", application.Token), w.as("alice", application.Token)
	alices := w.alice().post(w.list)

	job := user.post(w.list, "JOBNAME", "Split_Table", "obs_ids", "23523,23526", "obsids", "23523 23526",
		"runId", "Crab & Vela")
	user.post(job+"/phase", "PHASE", "RUN")
	w.complete(job)
	d := user.read(job)
	w.wantValues(d, "obsids", "23523 23526", "JOBNAME", "")
	w.WantWords(d.text, "<uws:phase>COMPLETED</uws:phase>", "<uws:ownerId>1042</uws:ownerId>", `xlink:href="`,
		"<uws:runId>Crab &amp; Vela</uws:runId>", `#"><process_id>4711</process_id>`, "ignored", "JOBNAME", "obs_ids")
	user.wantText(job+"/owner", "1042")

	for i, o := range outputs {
		r := d.Results[i]
		entity, _ := strings.CutPrefix(r.Href, w.base+"/store?ID=")
		if r.Name != entity+"_"+o.Path || r.Type != "text/plain" || r.Hash != o.SHA256() ||
			url.QueryEscape(entity) != entity {
			t.Errorf("result %+v, want a link to /store, and name, type and hash of %s", r, o.Path)
		}
		a := user.get(http.StatusOK, r.Href)
		got := a.Header.Get("Content-Disposition")
		if got != `attachment; filename="`+r.Name+`"` || a.Text() != string(o.Data) {
			t.Errorf("%s is %q with %q, want the attachment %s", r.Href, got, a.Text(), r.Name)
		}
		other.get(http.StatusForbidden, r.Href)
	}

	query := "?AFTER=2020-01-01T00:00:00&_ts=1700000000.25"
	for phase := range strings.FieldsSeq("PENDING QUEUED EXECUTING COMPLETED ERROR ABORTED ARCHIVED HELD SUSPENDED") {
		query += "&PHASE=" + phase
	}
	if got := user.read(w.list + query).Jobs; len(got) != 1 || got[0].Href != job || got[0].Owner != "1042" {
		t.Errorf("the list has %+v, want only %s of 1042", got, job)
	}
	if got := other.read(w.list + query).Jobs; len(got) != 0 {
		t.Errorf("the application's user alice sees %+v, want no job", got)
	}
	other.get(http.StatusForbidden, alices)
}

func TestScript(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	first := alice.post(w.list + "?PHASE=RUN")
	w.complete(first)
	alice.wantText(first+"/phase", "COMPLETED")
	alice.wantText(first+"/error", "")
	alice.wantText(first+"/results/stdout", first+"/stdout")
	alice.get(http.StatusNotFound, first+"/results/parts")
	a := alice.get(http.StatusOK, first+"/results/part_01")
	link := a.Text()
	if !strings.HasPrefix(a.Header.Get("Content-Type"), "text/plain") ||
		link != find(alice.read(first).Results, "part_01").Href {
		t.Fatalf("the result is %q with %v, want only its link as text/plain", link, a.Header)
	}

	second := alice.post(w.list, "table", link)
	if got := alice.post(second+"/parameters/t", "VALUE", "3"); got != second+"/parameters" {
		t.Errorf("a change leads to %s, want the parameters", got)
	}
	alice.post(second+"/parameters/runId", "VALUE", "again")
	alice.post(second+"/executionduration", "EXECUTIONDURATION", "120")
	w.WantWords(alice.get(http.StatusOK, second+"/parameters").Text(), `id="t">3<`, `id="T">5800.0<`)
	alice.wantText(second+"/parameters/t", "3")
	alice.wantText(second+"/parameters/T", "5800.0")
	alice.wantText(second+"/parameters/table", "second\n")
	for path, pairs := range map[string][]string{"t": {"t", "4"}, "T": {"VALUE", "hot"}, "unknown": {"VALUE", "1"}} {
		alice.send(http.StatusBadRequest, coordtest.Form(second+"/parameters/"+path, pairs...))
	}
	w.bob().send(http.StatusForbidden, coordtest.Form(second+"/parameters/t", "VALUE", "4"))

	alice.post(second+"/phase", "PHASE", "RUN")
	lease := w.complete(second)
	if in := lease.Inputs; len(in) != 1 || in[0].SHA256 != outputs[2].SHA256() || in[0].URL != "" ||
		lease.Label != "again" || lease.RunLimitSeconds != 120 {
		t.Errorf("the site gets %+v, want the stored file, the label and the run limit", lease)
	}
	alice.send(http.StatusForbidden, coordtest.Form(second+"/parameters/t", "VALUE", "4"))
	if got := alice.post(second, "ACTION", "DELETE"); got != w.list {
		t.Errorf("the deletion leads to %s, want %s", got, w.list)
	}
}
