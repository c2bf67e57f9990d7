package provenancetest

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/prov"
)

// share lets bob read a job of alice.
func (w *world) share(id string) {
	w.t.Helper()
	a := w.Do(coordtest.Request{
		Method: http.MethodPatch, Path: "/api/v1/jobs/" + id + "/sharing", Token: coordtest.Alice,
		Type: "application/json", Body: strings.NewReader(`{"addUsers":["bob"]}`),
	})
	if a.Status != http.StatusNoContent {
		w.t.Fatalf("share: %d %s", a.Status, a.Text())
	}
}

// TestSharedJob: what other jobs made stays hidden from the readers of a job, unless these jobs are shared, too.
func TestSharedJob(t *testing.T) {
	w := newWorld(t)
	source := w.run(coordtest.Alice, "source", []coordtest.Output{
		{Output: "files", Path: "out/marked-name", Data: []byte("marked")},
	}, "text", "marked-value")
	job := w.run(coordtest.Alice, "b", nil, "data", "consort:"+source+"/files/out/marked-name")
	again := w.run(coordtest.Alice, "again", nil, "data", "consort:"+source+"/files/out/marked-name")
	w.share(job)
	w.share(again)
	const reason = "marked-reason"
	input := prov.MemberID(source, "files", "out/marked-name").String()
	if _, err := w.Retract(t.Context(), alice, input, reason, false); err != nil {
		t.Fatal(err)
	}

	// everything returns all that bob can get about the job.
	everything := func() string {
		t.Helper()
		var text bytes.Buffer
		a, err := w.JobGraph(t.Context(), bob, "", job)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Release()
		checkGraph(t, a.Graph)
		if err := prov.WriteJSON(&text, a.Graph); err != nil {
			t.Fatal(err)
		}
		answer := w.query(bob, provenance.Query{IDs: []string{"job:" + job}, Depth: provenance.All, Direction: provenance.Back})
		if err := prov.WriteJSON(&text, answer.Graph); err != nil {
			t.Fatal(err)
		}
		inputs, err := w.Inputs(t.Context(), bob, job)
		if err != nil || len(inputs) != 1 {
			t.Fatalf("inputs %v: %v", inputs, err)
		}
		lineage := w.lineage(bob, provenance.LineageQuery{ID: "job:" + job, Direction: provenance.Back, Depth: provenance.All})
		for _, n := range lineage.Nodes {
			fmt.Fprintf(&text, "%s %+v %+v\n", n.ID, n.Job, n.File)
		}
		diff, err := w.Diff(t.Context(), bob, job, job)
		if err != nil {
			t.Fatal(err)
		}
		report, err := w.Verify(t.Context(), bob, job)
		if err != nil || !report.OK {
			t.Fatalf("verify: %+v %v", report, err)
		}
		fmt.Fprintf(&text, "%+v %+v %+v", inputs, diff, report)
		for _, path := range []string{"/api/v1/jobs/" + job, "/rest/trial/" + job, "/jobs/" + job, "/codes/trial?from=" + job,
			"/rest/trial/" + job + "/parameters/data", "/rest/trial/" + job + "/results/rocrate"} {
			a := w.Do(coordtest.Request{Method: http.MethodGet, Path: path, Token: coordtest.Bob})
			if a.Status != http.StatusOK && !strings.Contains(path, "/parameters/") {
				t.Errorf("%s: status %d: %s", path, a.Status, a.Text())
			}
			text.Write(a.Body)
			if archive, err := zip.NewReader(bytes.NewReader(a.Body), int64(len(a.Body))); err == nil {
				for _, f := range archive.File {
					data, err := fs.ReadFile(archive, f.Name)
					fmt.Fprintf(&text, "%s %s %v\n", f.Name, data, err)
				}
			}
		}
		return text.String()
	}

	search := func(text string) *coordtest.Answer {
		return w.Do(coordtest.Request{Method: "GET", Path: "/api/v1/jobs?shared=true&search=" + text, Token: coordtest.Bob})
	}
	if a := search("trial"); a.Status != http.StatusOK || !strings.Contains(a.Text(), job) {
		t.Errorf("bob does not find the job: %d %s", a.Status, a.Text())
	}
	for _, text := range []string{"marked", coordtest.Output{Data: []byte("marked")}.SHA256()[:8]} {
		if a := search(text); strings.Contains(a.Text(), job) {
			t.Errorf("bob finds the job by its hidden input: %s", text)
		}
	}

	marks := []string{source, "marked-name", reason, coordtest.Output{Data: []byte("marked")}.SHA256()}
	text := everything()
	for _, mark := range marks {
		if i := strings.Index(text, mark); i >= 0 {
			t.Errorf("bob can see %q: …%s…", mark, text[max(0, i-200):i+len(mark)])
		}
	}
	copied := w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/rest/trial", Token: coordtest.Bob, Type: "application/x-www-form-urlencoded",
		Body: strings.NewReader("data=consort:" + job + "/data"),
	})
	if copied.Status != http.StatusBadRequest {
		t.Errorf("bob can use the hidden file: %d %s", copied.Status, copied.Text())
	}
	_, err := w.Lineage(t.Context(), bob, provenance.LineageQuery{ID: answerOf(source), Direction: provenance.Back})
	checkNotFound(t, "a result of the other job", err)
	_, err = w.Lineage(t.Context(), bob, provenance.LineageQuery{ID: input})
	checkNotFound(t, "the input", err)

	checkInput := func(same, hidden bool) {
		t.Helper()
		diff, err := w.Diff(t.Context(), bob, job, again)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range diff.Lines {
			if l.Section == provenance.SectionInput && (l.Same != same || l.Hidden != hidden) {
				t.Errorf("compared: %+v", l)
			}
		}
	}
	checkInput(false, true)

	w.share(source)
	checkInput(true, false)
	text = everything()
	for _, mark := range marks {
		if !strings.Contains(text, mark) {
			t.Errorf("bob cannot see %q although both jobs are shared", mark)
		}
	}
}

// TestGuessedInput: who guesses a hidden input of a shared job, and uploads it, gets no confirmation.
func TestGuessedInput(t *testing.T) {
	w := newWorld(t)
	source := w.run(coordtest.Alice, "source", nil)
	job := w.run(coordtest.Alice, "b", nil, "extra", "consort:"+source+"/answer")
	w.share(job)
	guess := w.run(coordtest.Bob, "c", nil, "extra", "file:source")

	check := func(want int) {
		t.Helper()
		for _, id := range []string{job, guess} {
			found, err := w.ComputedLike(t.Context(), bob, id)
			if err != nil || len(found) != want {
				t.Errorf("jobs like %s: %+v %v, want %d", id, found, err, want)
			}
		}
	}
	check(0)
	w.share(source)
	check(1)
}
