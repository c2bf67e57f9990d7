package coordinator_test

import (
	"bytes"
	"errors"
	"io"
	"mime/multipart"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestLogsOfSlowUpload checks that logs that were stored during a long upload still exist at its end.
func TestLogsOfSlowUpload(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		paris := n.AddSite("paris")
		job := n.Create("trial", "PHASE", "RUN")
		a := paris.TakeLease()
		a.Report("uploading")
		log := a.StoreLog("stdout", "hello\n")
		pollFor(t, paris, 3*time.Hour, at(a))
		message := a.StageOutputs(coordtest.MainOutput("x"))
		message.Facts.Logs = []siteapi.Log{log}
		if _, e := paris.Call(a.Path()+"/commit", message, nil); e == nil || e.Code != siteapi.CodeIncomplete {
			t.Fatalf("a log that was collected: %+v", e)
		}
		message.Facts.Logs[0] = a.StoreLog("stdout", "hello\n") // as an agent does then
		if _, e := paris.Call(a.Path()+"/commit", message, nil); e != nil {
			t.Fatal(e)
		}
		if got := n.Get(job + "/stdout"); got.Text() != "hello\n" {
			t.Errorf("%d %s", got.Status, got.Text())
		}
	})
}

// TestSealedThenSilent checks that the files of a sealed attempt are kept while its site is silent, also after a
// restart of the coordinator.
func TestSealedThenSilent(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		n.Create("trial", "PHASE", "RUN")
		a := paris.TakeLease()
		out := coordtest.MainOutput("x")
		a.PushOutputs(out)
		files := []siteapi.File{{Path: out.Path, SHA256: out.SHA256(), Size: int64(len(out.Data))}}
		if _, e := paris.Call(a.Path()+"/seal", siteapi.SealRequest{Files: files}, nil); e != nil {
			t.Fatal(e)
		}
		time.Sleep(3 * time.Hour)
		halt(t, n.Server)
		time.Sleep(3 * time.Hour)
		n = startSimulated(t, dir)
		time.Sleep(time.Minute)
		paris.UseNode(n)
		var there siteapi.OffsetResponse
		_, e := paris.Call(a.Path()+"/offsets", siteapi.OffsetRequest{Paths: []string{out.Path}}, &there)
		if e != nil || !there.Sealed {
			t.Fatalf("%+v %+v", there, e)
		}
		part := siteapi.ManifestPart{Files: []siteapi.ManifestFile{
			{Output: out.Output, Path: out.Path, SHA256: out.SHA256(), Size: files[0].Size, Proof: there.Proofs[out.Path]},
		}}
		if _, e := paris.Call(a.Path()+"/manifest", part, nil); e != nil {
			t.Errorf("sealed, and the file is gone: %+v", e)
		}
	})
}

// TestSlowForm checks that the first file of a form still exists when the last one arrives hours later.
func TestSlowForm(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		n.Client.Timeout = 0
		r, w := io.Pipe()
		defer r.Close()
		form := multipart.NewWriter(w)
		go func() {
			first, err := form.CreateFormFile("extra", "small.txt")
			if err == nil {
				_, err = io.WriteString(first, "the small one")
			}
			second, _ := form.CreateFormFile("data", "large.txt")
			for range 2 * 360 {
				_, e := second.Write(bytes.Repeat([]byte("x"), 40_000))
				err = errors.Join(err, e)
				time.Sleep(10 * time.Second)
			}
			w.CloseWithError(errors.Join(err, form.WriteField("PHASE", "RUN"), form.Close()))
		}()
		answer := n.Do(coordtest.Request{Method: "POST", Path: "/rest/trial", Type: form.FormDataContentType(), Body: r})
		if answer.Status != 303 {
			t.Fatalf("%d %s", answer.Status, answer.Text())
		}
		job := answer.Header.Get("Location")
		if a := n.AddSite("paris").TakeLease(); a.Job != coordtest.JobID(job) || len(a.Inputs) != 2 {
			t.Errorf("%+v", a.Lease)
		}
	})
}

// TestRevokedSite checks that the jobs of a revoked site do not wait for it.
func TestRevokedSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := startSimulated(t, t.TempDir())
		job := n.Create("lost-requeue", "PHASE", "RUN")
		n.AddSite("gone").TakeLease().Report("running")
		n.Do(coordtest.Request{Method: "DELETE", Path: "/api/v1/sites/gone", Token: coordtest.Operator})
		time.Sleep(2 * time.Minute)
		phase(t, n, job, "QUEUED", "after its site was revoked")
	})
}

// TestMissingDefinitionFile checks that jobs wait with a reason while a file of their definition is missing, and
// start when it is restored.
func TestMissingDefinitionFile(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir)
		paris := n.AddSite("paris")
		n.Create("probe", "PHASE", "RUN")
		a := paris.TakeLease()
		waits := n.Create("probe", "PHASE", "RUN")
		for _, f := range a.Definition.Files {
			if f.Path == "probe.sh" {
				if err := os.Remove(filepath.Join(dir, "content", "sha256", f.SHA256[:2], f.SHA256)); err != nil {
					t.Fatal(err)
				}
			}
		}
		for range 3 {
			if r := paris.Poll(2, 50, at(a)); len(r.Leases) != 0 {
				t.Fatalf("leased: %+v", r)
			}
		}
		phase(t, n, waits, "QUEUED", "a file of its definition is missing")
		if text := n.Get(waits).Text(); !strings.Contains(text, "file probe.sh of probe") {
			t.Error(text)
		}
		halt(t, n.Server)
		n = startSimulated(t, dir) // publishes the definitions with their files
		paris.UseNode(n)
		if r := paris.Poll(2, 50, at(a)); len(r.Leases) != 1 || r.Leases[0].Job != coordtest.JobID(waits) {
			t.Errorf("%+v", r)
		}
	})
}
