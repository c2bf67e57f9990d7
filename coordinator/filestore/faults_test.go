package filestore_test

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// makeUnopenable replaces a copy with a socket, which even root cannot open.
func (w *world) makeUnopenable(node int, f file) {
	path := w.pathOn(node, f)
	w.must(os.Remove(path))
	w.must(syscall.Mknod(path, syscall.S_IFSOCK|0o600, 0))
}

func (w *world) uploadSorted(node, n int) []file {
	files := w.uploadMany(node, n)
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.sum(), b.sum()) })
	return files
}

func TestUnopenableCopyDoesNotStopRepair(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		files := w.uploadSorted(0, 5)
		w.stop(1)
		for _, f := range files {
			w.must(os.Remove(w.pathOn(1, f)))
		}
		w.makeUnopenable(0, files[0])
		w.start(1)
		w.waitHolders(2, files[1:]...)
	}, withoutPasses)
}

func TestRemovalChecksLastCopies(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		f := w.upload(0, random(100))
		time.Sleep(90 * time.Second)
		w.damage(w.pathOn(0, f))
		w.must(w.nodes[0].API().RemoveNode(w.t.Context(), w.id(1), false))
		w.stop(1)
		w.wantReadable(0, f)
	}, withoutPasses)
}

// TestRemovalReadsCopies has the only intact copy of a file on the node that leaves.
func TestRemovalReadsCopies(t *testing.T) {
	withLocal(t, 3, func(w *world) {
		f, leaving := w.upload(0, random(100)), w.id(2)
		w.settle(f)
		time.Sleep(90 * time.Second)
		w.stop(2)
		w.damage(w.pathOn(0, f), w.pathOn(1, f))
		err := w.nodes[0].API().RemoveNode(w.t.Context(), leaving, false)
		if !strings.Contains(fmt.Sprint(err), "intact copy") {
			w.t.Fatalf("remove the node while it is off: %v, want a refusal because of the damaged copies", err)
		}
	}, withoutPasses)

	withLocal(t, 3, func(w *world) {
		f := w.upload(0, random(100))
		w.settle(f)
		time.Sleep(90 * time.Second)
		w.damage(w.pathOn(0, f), w.pathOn(1, f))
		w.must(w.nodes[0].API().RemoveNode(w.t.Context(), w.id(2), false))
		w.stop(2)
		for node := range 2 {
			if data, err := os.ReadFile(w.pathOn(node, f)); !bytes.Equal(data, f.data) {
				w.t.Errorf("node %d has no intact copy after the removal: %v", node, err)
			}
		}
	}, withoutPasses)
}

func TestUnremovableFile(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		files := w.uploadSorted(0, 5)
		for node := range w.nodes { // a folder with content cannot be removed like a file
			path := w.pathOn(node, files[0])
			w.must(os.Remove(path))
			w.must(os.MkdirAll(path+"/content", 0o700))
			w.must(os.Chtimes(path, time.Now(), time.Now()))
		}
		for _, f := range files {
			w.nodes[0].Post(f.job, "ACTION", "DELETE")
		}
		w.waitHolders(0, files[1:]...)
	})
}

// TestSlowUpload: a request protects its own files while it is read, but not those of others.
func TestSlowUpload(t *testing.T) {
	withLocal(t, 2, func(w *world) {
		r, pipe := io.Pipe()
		form := multipart.NewWriter(pipe)
		var request sync.WaitGroup
		request.Go(func() {
			defer r.Close()
			client := *w.nodes[1].Client
			client.Timeout = 0
			if response, err := client.Post(w.nodes[1].URL+"/rest/trial", form.FormDataContentType(), r); err == nil {
				response.Body.Close()
			}
		})
		defer request.Wait()
		defer pipe.Close()

		first := file{data: random(100)}
		part, _ := form.CreateFormFile("data", "first")
		_, _ = part.Write(first.data)
		part, _ = form.CreateFormFile("more", "second")
		sendFor := func(seconds int) {
			for range seconds {
				_, err := io.Copy(part, bytes.NewReader(random(10_000)))
				w.must(err)
				time.Sleep(time.Second)
			}
		}
		sendFor(20)
		deleted := w.upload(0, random(100))
		w.nodes[0].Post(deleted.job, "ACTION", "DELETE")
		sendFor(60)
		if own, other := w.holders(first), w.holders(deleted); !slices.Contains(own, 1) || len(other) > 0 {
			w.t.Errorf("the nodes %v have the file of the request, and %v that of a deleted job", own, other)
		}

		pipe.Close()
		w.waitHolders(0, first)
	}, func(c *coordinator.Config) { c.FileGrace = 10 * time.Second })
}

// TestGuessedContent: a site must not learn that somebody else has stored what it has uploaded but not sealed.
func TestGuessedContent(t *testing.T) {
	withLocal(t, 1, func(w *world) {
		guess := coordtest.Output{Path: "guess", Data: w.upload(0, []byte("ra=10.7 dec=41.3")).data}
		site, output := w.nodes[0].AddSite("brest"), coordtest.MainOutput("x")
		w.nodes[0].Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		attempt.PushOutputs(output, guess)
		seal := siteapi.SealRequest{Files: []siteapi.File{{Path: output.Path, SHA256: output.SHA256(), Size: 1}}}
		if _, err := site.Call(attempt.Path()+"/seal", seal, nil); err != nil {
			w.t.Fatal(err)
		}

		var there siteapi.OffsetResponse
		_, err := site.Call(attempt.Path()+"/offsets", siteapi.OffsetRequest{Paths: []string{output.Path, "guess"}}, &there)
		if err != nil || len(there.Proofs) != 1 || there.Proofs[output.Path] == "" {
			w.t.Errorf("proofs %v, %v", there.Proofs, err)
		}
	}, withoutPasses)
}

// TestRepairOfObjectByHand does what docs/operators/files.md says about a lost file.
func TestRepairOfObjectByHand(t *testing.T) {
	withS3(t, 1, func(w *world) {
		f := w.upload(0, random(1000))
		w.settle(f)
		w.damage(w.copies(f)...)
		if status, _, _ := w.download(0, f); status != http.StatusInternalServerError {
			t.Fatalf("status %d", status)
		}
		w.stop(0)
		w.must(os.WriteFile(w.pathOn(0, f), f.data, 0o600))
		w.start(0)
		w.settle(f)
		w.wantReadable(0, f)
	})
}

// TestFolderIsLostWhileRunning: the status names the cause until the restart, and clients are sent to other nodes.
func TestFolderIsLostWhileRunning(t *testing.T) {
	withLocal(t, 3, func(w *world) {
		f, folder := w.upload(0, random(100)), filepath.Join(w.nodes[2].Config.Dir, "content")
		w.settle(f)
		w.must(os.RemoveAll(folder))
		w.must(os.MkdirAll(filepath.Join(folder, "sha256"), 0o700))
		w.eventually("the status names the folder", func() bool {
			return strings.Contains(strings.Join(w.nodes[0].Cluster().Problems, "\n"), `directory "content" is lost`)
		})
		w.wantBusy(w.tryUpload(2, random(10)))
		w.stop(2)
		w.start(2)
		w.settle(f)
	}, withoutPasses)
}
