package filestore_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestMinIO uploads, downloads, counts and deletes objects. It runs next to TestConformance, as both mostly wait.
func TestMinIO(t *testing.T) {
	t.Parallel()
	w := newBucketWorld(t, testenv.NewMinIO(t), 3)
	inParts, empty := w.upload(0, random(17<<20)), w.upload(0, nil)
	everyNodeReadsEveryFile(w)
	w.settle(inParts, empty)
	w.wantReadable(1, inParts, empty)
	w.waitCount("all files are safe", func(c *userapi.Files) bool { return c.Total > 0 && len(c.Examples) == 0 })
	deletedFilesGo(w)
}

func TestObjectStoreIsAway(t *testing.T) {
	withS3(t, 1, func(w *world) {
		f := w.upload(0, random(17<<20)) // in two parts
		w.settle(f)
		w.bucket.Stop()
		w.eventually("the status names the node", func() bool {
			status := w.nodes[0].Cluster()
			return strings.Contains(strings.Join(status.Problems, "\n"), status.Nodes[0].Address+" cannot use the object store")
		})
		w.stop(0)
		w.start(0)
		n := w.nodes[0]
		w.wantBusy(n.Get(f.path))
		w.wantBusy(w.tryUpload(0, random(10)))
		w.waitCount("the file counts as away", func(c *userapi.Files) bool { return c.Away == 1 && c.Lost == 0 })
		n.Post(f.job+"/phase", "PHASE", "RUN")
		n.AddSite("brest").TakeLease()
		if j := n.View(f.job); j.Phase != "QUEUED" || !strings.Contains(j.Reason, "the object store does not answer") {
			t.Errorf("%s: %s", j.Phase, j.Reason)
		}

		w.bucket.Start()
		w.eventually("the file is back", func() bool { return n.Get(f.path).Status == http.StatusOK })
		w.wantReadable(0, f, w.upload(0, random(10)))
	})
}

func TestChecksumsDoNotFit(t *testing.T) {
	withS3(t, 1, func(w *world) {
		intact, damaged, longer := w.upload(0, random(large)), w.upload(0, random(large)), w.upload(0, random(large))
		w.settle(intact, damaged, longer)
		checksums := filepath.Join(w.bucket.Folder, w.nodes[0].Cluster().ID, "checksums")
		w.damage(filepath.Join(checksums, intact.sum()), w.copies(damaged)[0])
		w.must(os.Remove(filepath.Join(checksums, damaged.sum())))
		w.must(os.WriteFile(w.copies(longer)[0], random(2*large), 0o600))
		w.wantReadable(0, intact)
		for _, f := range []file{damaged, longer} {
			if status, got, _ := w.download(0, f); status != http.StatusInternalServerError {
				t.Errorf("status %d with %d bytes", status, len(got))
			}
		}
	})
}

func TestObjectIsLostAfterItsUpload(t *testing.T) {
	withS3(t, 1, func(w *world) {
		w.stop(0)
		w.start(0, withoutPasses)
		f := w.upload(0, random(10))
		w.must(os.Remove(w.copies(f)[0]))
		if w.upload(0, f.data); len(w.copies(f)) != 2 {
			t.Error("the create was answered without an object")
		}
	})
}

// TestMoveToObjectStore also shows what happens after a restore: the files are on the disk, and the owner is another.
func TestMoveToObjectStore(t *testing.T) {
	server, w := testenv.NewVersityGateway(t), newWorld(t, 1)
	f, owner := w.upload(0, random(100)), filepath.Join(server.Folder, w.nodes[0].Cluster().ID, "owner")
	w.stop(0)
	w.start(0, inBucket(server))
	w.waitHolders(0, f)
	w.wantReadable(0, f)

	w.stop(0)
	w.damage(owner)
	if got := failedStart(t, w.nodes[0].Config); !strings.Contains(got, "delete the object") {
		t.Error(got)
	}
	w.must(os.Remove(owner))
	w.start(0)
	w.wantReadable(0, f)
}

// TestStatusDuringMove counts before the nodes begin to upload. Only a real lack of copies is a problem.
func TestStatusDuringMove(t *testing.T) {
	server, w := testenv.NewMinIO(t), newWorld(t, 3, withoutPasses)
	elsewhere, single, lost := w.upload(0, random(100)), w.upload(0, random(100)), w.upload(0, random(100))
	w.waitHolders(3, elsewhere, single, lost)
	for node := range w.nodes {
		w.stop(node)
		w.start(node, inBucket(server))
	}
	for i, f := range []file{elsewhere, single, lost} {
		for node := range i + 1 {
			w.must(os.Remove(w.pathOn(node, f)))
		}
	}
	count := w.waitCount("one file is lost", func(c *userapi.Files) bool { return c.Lost == 1 })
	if count.Moving != count.Total-2 || count.Unsafe != 1 || len(count.Examples) != 2 {
		t.Errorf("%+v; want one file unsafe, one lost, and all others moving", count)
	}
}

func TestWrongBucket(t *testing.T) {
	server := testenv.NewMinIO(t)
	for want, mistake := range map[string]option{
		"bucket does not exist": func(c *coordinator.Config) { c.Files.S3.Name = "other" },
		"signature":             func(c *coordinator.Config) { c.Files.S3.SecretKeyFile = "testdata/trial/definition.toml" },
		"secret_key_file":       func(c *coordinator.Config) { c.Files.S3.SecretKeyFile = "missing" },
		"ca_file":               func(c *coordinator.Config) { c.Files.S3.CAFile = server.SecretFile },
	} {
		got := failedStart(t, coordtest.NewConfig(t, inBucket(server), mistake))
		if !strings.HasPrefix(got, "files.s3: ") || !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("want one line with %q; got %s", want, got)
		}
	}
}

func TestWrongSettings(t *testing.T) {
	for text, want := range map[string]string{
		"[files]\ncopies = 1":                          "files.copies",
		"[files]\ncopies = 3\n[files.s3]\nurl = ''":    "no effect",
		"[files.s3]\nurl = 'https://s3.example/files'": "files.s3.url",
		"[files.s3]\nurl = 'https://s3.example'":       "files.s3.bucket",
	} {
		path := filepath.Join(t.TempDir(), "coordinator.toml")
		if err := os.WriteFile(path, []byte("data = 'data'\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := coordinator.LoadFile(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
