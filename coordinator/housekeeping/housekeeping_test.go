package housekeeping_test

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

func short(c *coordinator.Config) { c.FileGrace = 2 * time.Second }

// TestDestruction: at its destruction time a job loses its files, and keeps its description.
func TestDestruction(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, short, coordtest.InMemory)
		job := w.Run("trial")
		w.Site.Complete(job, coordtest.MainOutput("to be destroyed"))
		if !w.OnDisk("to be destroyed") {
			t.Fatal("the result is not in the store")
		}
		w.Expire(job)
		w.WaitPhase(job, "ARCHIVED")
		if a := w.Get(job + "/results/answer"); a.Status != http.StatusNotFound {
			t.Errorf("%d", a.Status)
		}
		testenv.WaitFor(t, "the file is gone", func() bool { return !w.OnDisk("to be destroyed") })
		v := w.View(job)
		if v.Attempts[0].Site != "paris" || v.Ended.IsZero() || len(v.Results) != 1 ||
			v.Results[0].SHA256 != coordtest.MainOutput("to be destroyed").SHA256() {
			t.Errorf("%+v", v)
		}
	})
}

// TestDeleteLeavesNothing: nothing of a deleted job stays on the disk, except what other jobs use.
func TestDeleteLeavesNothing(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, short, coordtest.InMemory)
		large := strings.Repeat("parameter of the source ", 2000)
		source := w.Run("trial", "text", large)
		a := w.Site.TakeLease()
		log := a.StoreLog("stdout", "log of the source")
		side := coordtest.Output{Output: "side", Path: "side.txt", Data: []byte("side of the source")}
		a.Commit(siteapi.Facts{Logs: []siteapi.Log{log}}, coordtest.MainOutput("shared result"), side)
		user := w.Run("trial", "data", "consort:"+coordtest.JobID(source)+"/answer")
		failed := w.Run("strict")
		for range 2 { // in whatever order they come
			b := w.Site.TakeLease()
			if b.Job == coordtest.JobID(failed) {
				b.StageOutputs(coordtest.MainOutput("staged, never committed"))
				b.Fail("user", "no", siteapi.Facts{})
			} else {
				b.Commit(siteapi.Facts{}, coordtest.MainOutput("the result made of it"))
			}
		}
		gone := func(texts ...string) {
			t.Helper()
			for _, text := range texts {
				testenv.WaitFor(t, text+" is gone", func() bool { return !w.OnDisk(text) })
			}
		}
		w.Do(coordtest.Request{Method: "DELETE", Path: source})
		gone("parameter of the source", "log of the source", "side of the source", "staged, never committed")
		if !w.OnDisk("shared result") || !w.OnDisk("the result made of it") {
			t.Fatal("what a job uses is gone")
		}
		if got := w.Get(user + "/parameters/data").Text(); got != "shared result" {
			t.Errorf("%q", got)
		}
		if text := w.Get(user + "/provn").Text(); !strings.Contains(text, coordtest.JobID(source)) ||
			!strings.Contains(text, coordtest.MainOutput("shared result").SHA256()) {
			t.Errorf("the provenance of %s lost its source: %s", user, text)
		}
		w.Do(coordtest.Request{Method: "DELETE", Path: user})
		gone("shared result", "the result made of it")
	})
}

// TestSweep: an upload is removed if its job was refused.
func TestSweep(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, short, coordtest.InMemory)
		body := "--b\r\nContent-Disposition: form-data; name=\"data\"; filename=\"f\"\r\n\r\nnobody's file\r\n" +
			"--b\r\nContent-Disposition: form-data; name=\"number\"\r\n\r\n99\r\n--b--\r\n"
		a := w.Do(
			coordtest.Request{
				Method: "POST",
				Path:   "/rest/trial",
				Type:   "multipart/form-data; boundary=b",
				Body:   strings.NewReader(body),
			},
		)
		if a.Status != 400 {
			t.Fatalf("%d %s", a.Status, a.Text())
		}
		testenv.WaitFor(t, "the file is gone", func() bool { return !w.OnDisk("nobody's file") })
	})
}

// TestProvenanceOutlivesFiles: an archived job has its provenance.
func TestProvenanceOutlivesFiles(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := w.Run("trial")
	w.Site.Complete(job)
	w.Expire(job)
	w.WaitPhase(job, "ARCHIVED")
	a := w.Get(job + "/provjson")
	if _, err := prov.ReadJSON(bytes.NewReader(a.Body), prov.DefaultLimits()); err != nil {
		t.Errorf("%v: %s", err, a.Text())
	}
}
