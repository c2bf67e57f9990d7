package uws_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// earlierJob returns the completed job with the same request to which an answer links.
func earlierJob(a *coordtest.Answer) string {
	for _, link := range a.Header.Values("Link") {
		if target, rest, _ := strings.Cut(link, ">"); strings.Contains(rest, userapi.RelComputed) {
			return strings.TrimPrefix(target, "<")
		}
	}
	return ""
}

// TestReuse checks that an earlier job with the same request is linked, and that its results are used only with
// REUSE=true.
func TestReuse(t *testing.T) {
	w := newWorld(t)
	w.status(400, w.Post("/rest/probe", "text", "same", "REUSE", "true")) // a draft cannot have results
	if first := w.status(303, w.Post("/rest/probe", "text", "same")); earlierJob(first) != "" {
		t.Errorf("%s", first.Header)
	}
	done := w.complete("text", "same")
	if draft := w.status(303, w.Post("/rest/probe", "text", "same")); earlierJob(draft) != "" {
		t.Errorf("%s", draft.Header)
	}
	again := w.status(303, w.Post("/rest/probe", "text", "same", "PHASE", "RUN"))
	if earlierJob(again) != done {
		t.Errorf("offered %q, want %s", earlierJob(again), done)
	}
	if other := w.status(303, w.Post("/rest/probe", "text", "other", "PHASE", "RUN")); earlierJob(other) != "" {
		t.Errorf("%s", other.Header)
	}
	reused := w.status(303, w.Post("/rest/probe", "text", "same", "reuse", "1", "PHASE", "RUN")).Header.Get("Location")
	w.phase(reused, "COMPLETED")
	if got := w.Get(reused + "/results/answer").Text(); got != "done\n0123456789" {
		t.Errorf("%q", got)
	}
	if view := w.View(reused); view.ReusedFrom != coordtest.JobID(done) {
		t.Errorf("reused from %q", view.ReusedFrom)
	}
	for _, value := range []string{"maybe", "2"} {
		w.status(400, w.Post("/rest/probe", "REUSE", value))
	}
	w.status(400, w.Post("/rest/probe", "REUSE", "true", "reuse", "true"))
}

// TestRetracted checks that retracted results are not reused, and that the answer links to retracted inputs.
func TestRetracted(t *testing.T) {
	w := newWorld(t)
	done := w.complete("text", "same")
	entity := "ent:" + coordtest.JobID(done) + ".r.answer"
	input := "consort:" + coordtest.JobID(done) + "/answer"
	made := w.complete("input", input)
	retract := func(body string) {
		t.Helper()
		w.status(204, w.Do(coordtest.Request{
			Method: "POST", Path: "/api/v1/provenance/retractions", Token: coordtest.Operator, Type: "application/json",
			Body: strings.NewReader(`{"entity":"` + entity + `",` + body + `}`),
		}))
	}
	const allow = userapi.AllowRetractedField
	warning := `<` + w.URL + `/provsap?ID=` + url.QueryEscape(entity) + `>; rel="` + userapi.RelRetracted + `"`
	warned := func(a *coordtest.Answer) bool {
		t.Helper()
		return slices.Contains(w.status(303, a).Header.Values("Link"), warning)
	}
	for _, retracted := range []bool{false, true, false} {
		if retracted {
			retract(`"reason":"wrong"`)
		}
		want := map[string]string{"text=same": done, "input=" + input: made}
		for _, given := range []string{"text=same", "input=" + input} {
			name, value, _ := strings.Cut(given, "=")
			if retracted && name == "input" {
				w.status(400, w.Post("/rest/probe", name, value, "PHASE", "RUN"))
			}
			a := w.Post("/rest/probe", name, value, "PHASE", "RUN", allow, "true")
			if warned(a) != (retracted && name == "input") {
				t.Errorf("retracted %v, %s: %s", retracted, given, a.Header)
			}
			if offered := earlierJob(a); (offered == want[given]) == retracted {
				t.Errorf("retracted %v, %s: offered %q", retracted, given, offered)
			}
			again := w.status(303, w.Post("/rest/probe", name, value, "PHASE", "RUN", "REUSE", "true", allow, "true"))
			reused := w.View(again.Header.Get("Location"))
			if (reused.ReusedFrom == "") != retracted {
				t.Errorf("retracted %v, %s: %+v", retracted, given, reused)
			}
		}
		if draft := w.Create("probe"); warned(w.Post(draft+"/parameters", "input", input, allow, "true")) != retracted {
			t.Errorf("retracted %v: the change of a draft says otherwise", retracted)
		}
		if retracted {
			retract(`"withdraw":true`)
		}
	}
}
