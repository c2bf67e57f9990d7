package attemptstest

import (
	"archive/tar"
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func withStayingFolder(c *coordinator.Config) {
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "folders", FS: fstest.MapFS{
		"piler/definition.toml": {Data: []byte(`format = 2
name = "piler"
version = "1.0"
title = "Piler"
parameter = [{ name = "seed", type = "int", default = 1 }]
input = [{ name = "data", file = "data/", multiplicity = "0..*" }]
run.command = ["true"]
output = [{ name = "answer", main = true, file = "answer.txt", stay = true },
  { name = "pile", file = "pile", multiplicity = "0..1", stay = true }]
`)}}})
}

func staying(output, path, text string) siteapi.ManifestFile {
	sum := coordtest.MainOutput(text).SHA256()
	return siteapi.ManifestFile{Output: output, Path: path, SHA256: sum, Size: int64(len(text)), Stays: true}
}

// keep completes the job with the next lease with files that stay for an hour.
func keep(w *coordtest.World, files ...siteapi.ManifestFile) (job string) {
	w.T.Helper()
	a := w.Site.TakeLease()
	commit := siteapi.CommitRequest{Parts: 1, Hash: siteapi.ManifestHash([][]siteapi.ManifestFile{files}), StaySeconds: 3600}
	if _, err := w.Site.Call(a.Path()+"/manifest", siteapi.ManifestPart{Files: files}, nil); err != nil {
		w.T.Fatal(err)
	}
	if _, err := w.Site.Call(a.Path()+"/commit", commit, nil); err != nil {
		w.T.Fatal(err)
	}
	return a.Job
}

// orders returns the results of a job that the site is to send and to remove, when their time is over by its clock.
func orders(w *coordtest.World, job string, outputs ...string) (send, remove []string) {
	w.T.Helper()
	var r siteapi.StaysRequest
	for _, o := range outputs {
		r.Stays = append(r.Stays, siteapi.StayInfo{StayRef: siteapi.StayRef{Job: job, Epoch: 1, Output: o}, Due: true})
	}
	for range 2 { // the first call can make the wish
		var answer siteapi.StaysResponse
		if _, err := w.Site.Call(siteapi.StaysPath, r, &answer); err != nil {
			w.T.Fatal(err)
		}
		send, remove = nil, nil
		for _, s := range answer.Send {
			send = append(send, s.Output)
		}
		for _, ref := range answer.Remove {
			remove = append(remove, ref.Output)
		}
	}
	return send, remove
}

func TestAwaitedResultIsSentAtItsDate(t *testing.T) {
	for name, submit := range map[string]func(*coordtest.World){
		"of a job": func(w *coordtest.World) {
			first, slow := coordtest.JobID(w.Run("piler")), coordtest.JobID(w.Create("piler"))
			w.Run("piler", "data", "consort:"+first+"/pile/pile/a", "data", "consort:"+slow+"/answer")
		},
		"of a sweep": func(w *coordtest.World) {
			_, err := w.API().SubmitSweep(w.T.Context(), userapi.SubmitSweep{
				Name: "grid", Definition: "piler", Each: []userapi.Each{{Name: "seed", Text: "1,2"}},
			})
			if err != nil {
				w.T.Fatal(err)
			}
			w.CreateAs(coordtest.Operator, "piler", "data", "sweep:grid/pile", "PHASE", "RUN")
		},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				w := coordtest.NewWorld(t, coordtest.InMemory, withStayingFolder)
				submit(w)
				job := keep(w, staying("answer", "answer.txt", "42"), siteapi.ManifestFile{Output: "pile", Path: "pile/"},
					staying("pile", "pile/a", "a"))
				time.Sleep(61 * time.Minute)
				send, remove := orders(w, job, "answer", "pile")
				if len(send) != 1 || send[0] != "pile" || len(remove) != 1 || remove[0] != "answer" {
					t.Errorf("the site is to send %q and to remove %q; want pile sent, and answer removed", send, remove)
				}
			})
		})
	}
}

func TestResultStaysWhileItWouldFillTheDisk(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(500 << 30)
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingFolder, func(c *coordinator.Config) {
			c.SpaceLimits.Statfs = func(string) (int64, int64, error) { return free.Load(), 4 << 40, nil }
		})
		cube := staying("answer", "answer.txt", "42")
		cube.Size = 2 << 40
		url := w.Run("piler")
		job := keep(w, cube)
		wantSent := func(after string, want int) {
			t.Helper()
			synctest.Wait()
			if send, remove := orders(w, job, "answer"); len(send) != want || len(remove) > 0 {
				t.Fatalf("after %s, the site is to send %q and to remove %q; want %d sent", after, send, remove, want)
			}
		}

		refusal := w.Want(http.StatusServiceUnavailable, w.Get(url+"/results/answer")).Text()
		w.WantWords(refusal, "stays at the site paris", "too little free disk space")
		wantSent("a download", 0)

		w.Site.Poll(0, 0)
		w.AddSite("nice").Poll(1, 0)
		user := w.Run("piler", "data", "consort:"+job+"/answer", "RUNSITE", "nice")
		wantSent("a job for another site", 0)
		w.WantReason(user, "the coordinator's disk is too full to receive it")

		time.Sleep(61 * time.Minute)
		wantSent("its date", 0)
		free.Store(3 << 40)
		time.Sleep(time.Minute)
		wantSent("the disk has got room", 1)
	})
}

func TestUploadOfFilesThatAlsoStay(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t, withStayingFolder)
	w.CreateAs(coordtest.Operator, "piler", "PHASE", "RUN")
	job := keep(w, staying("answer", "answer.txt", ""), siteapi.ManifestFile{Output: "pile", Path: "pile/"},
		staying("pile", "pile/a", "the first file"), staying("pile", "pile/b", "the second file"))

	empty := userapi.SweepFile{SHA256: coordtest.MainOutput("").SHA256()}
	if missing, err := w.API().MissingFiles(t.Context(), "scan", []userapi.SweepFile{empty}); len(missing) != 1 {
		t.Errorf("a sweep lacks %v (%v), want the empty file, which only the site has", missing, err)
	}

	w.CreateAs(coordtest.Operator, "piler", "data", "consort:"+job+"/pile")
	var folder, backup bytes.Buffer
	archive := tar.NewWriter(&folder)
	for name, text := range map[string]string{"a": "the first file", "b": "the second file"} {
		_ = archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(text)), Mode: 0o644})
		_, _ = io.WriteString(archive, text)
	}
	_ = archive.Close()
	content := userapi.Folder{ReaderAt: bytes.NewReader(folder.Bytes())}
	draft, err := w.API().Submit(t.Context(), userapi.Submission{Definition: "piler", Draft: true,
		Uploads: []userapi.Upload{{Input: "data", FileName: "pile", Content: content, Size: int64(folder.Len())}}})
	if err == nil {
		_, err = w.API().Backup(t.Context(), &backup)
	}
	if err != nil {
		t.Fatal(err)
	}
	restored := &coordtest.World{T: t, Node: coordtest.New(t, func(c *coordinator.Config) {
		if err := coordtest.Restore(t.Context(), *c, backup.Bytes()); err != nil {
			t.Fatal(err)
		}
	})}
	got := restored.GetAs(coordtest.Operator, "/rest/piler/"+draft.ID+"/parameters/data")
	restored.WantWords(restored.Want(http.StatusOK, got).Text(), "the first file", "the second file")
}
