package filestore_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestConformance checks each filestore.Store in a cluster of three, as users and sites see it.
func TestConformance(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, with := range map[string]func(*testing.T, int, func(*world), ...option){"local": withLocal, "s3": withS3} {
		t.Run(name, func(t *testing.T) {
			with(t, 3, func(w *world) {
				for _, promise := range []func(*world){
					everyNodeReadsEveryFile, filesSurviveTheirNode, damageIsNeverSent, lossIsShown, deletedFilesGo,
				} {
					promise(w)
				}
			})
		})
	}
}

func everyNodeReadsEveryFile(w *world) {
	for _, size := range []int{0, 1, large} {
		f := w.upload(1, random(size))
		for node := range w.nodes {
			w.wantReadable(node, f)
			part := w.nodes[node].Do(coordtest.Request{
				Method: "GET", Path: f.path, Header: http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", large-100, large-10)}},
			})
			if size == large && !bytes.Equal(part.Body, f.data[large-100:large-9]) {
				w.t.Errorf("a range from node %d: %d %q", node, part.Status, part.Body)
			}
		}
	}
}

func filesSurviveTheirNode(w *world) {
	site, output := w.nodes[2].AddSite("brest"), coordtest.MainOutput("a result")
	input := w.upload(2, random(large))
	w.nodes[2].Post(input.job+"/phase", "PHASE", "RUN")
	attempt := site.TakeLease()
	attempt.Commit(siteapi.Facts{Logs: []siteapi.Log{attempt.StoreLog("stdout", "a log")}}, output)
	w.stop(2)
	for node := range 2 {
		w.wantReadable(node, input, file{data: output.Data, path: input.job + "/results/answer"},
			file{data: []byte("a log"), path: input.job + "/stdout"})
	}
	w.start(2)
}

func damageIsNeverSent(w *world) {
	for _, size := range []int{100, large} {
		f := w.upload(0, random(size))
		w.settle(f)
		w.damage(w.copies(f)...)
		w.eventually("the damage is reported", func() bool {
			status, got, err := w.download(0, f)
			if status == http.StatusOK && !bytes.HasPrefix(f.data, got) {
				w.t.Fatal("damaged bytes were sent, and a resumed download would keep them")
			}
			if status == http.StatusOK && err == nil {
				w.t.Fatalf("a damaged file of %d bytes looks complete", size)
			}
			return status == http.StatusInternalServerError
		})

		w.upload(0, f.data)
		w.settle(f)
		w.wantReadable(1, f)
	}
}

func lossIsShown(w *world) {
	f := w.upload(0, random(100))
	w.settle(f)
	w.waitCount("all files are safe", func(c *userapi.Files) bool { return c.Total > 0 && len(c.Examples) == 0 })
	for _, path := range w.copies(f) {
		w.must(os.Remove(path))
	}
	count := w.waitCount("the loss is counted", func(c *userapi.Files) bool { return c.Lost == 1 })
	want := userapi.UnsafeFile{SHA256: f.sum(), Size: 100, Condition: "lost", Job: coordtest.JobID(f.job)}
	if !slices.Contains(count.Examples, want) {
		w.t.Errorf("%+v", count)
	}
}

func deletedFilesGo(w *world) {
	deleted, shared := w.upload(2, random(large)), w.upload(2, random(100))
	kept := w.upload(1, shared.data)
	w.stop(2)
	for _, f := range []file{shared, deleted} {
		w.nodes[0].Post(f.job, "ACTION", "DELETE")
	}
	w.eventually("at most the absent node has the file", func() bool {
		return !slices.ContainsFunc(w.copies(deleted), func(path string) bool { return path != w.pathOn(2, deleted) })
	})
	w.start(2)
	w.waitHolders(0, deleted)
	// Until it has caught up, the node takes the file for used, and can put it into the bucket again.
	w.eventually("no copy is left", func() bool { return len(w.copies(deleted)) == 0 })
	w.wantReadable(2, kept)

	left, _ := filepath.Glob(filepath.Join(w.nodes[2].Config.Dir, "content", "checksums", deleted.sum()))
	if w.bucket != nil {
		left, _ = filepath.Glob(filepath.Join(w.bucket.Folder, "*", "checksums", deleted.sum()))
	}
	if len(left) > 0 {
		w.t.Errorf("left behind: %s", left)
	}
}
