package filestore_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/content"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/coordinator/filestore/s3"
	"consort/shared/config"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestMain(m *testing.M) {
	// Raft does not answer calls after its stop.
	goleak.VerifyTestMain(testenv.MainInMemory(m), append(coordtest.KnownLeaks(),
		goleak.IgnoreAnyFunction("github.com/hashicorp/raft.(*deferError).Error"))...)
}

type option = func(*coordinator.Config)

// world is a cluster with a file store. Its first node leads, and has published the definition.
type world struct {
	t       *testing.T
	nodes   []*coordtest.Node
	options []option
	bucket  *testenv.S3Server // nil with the local store
}

const large = content.SmallFile + 100_000

func newWorld(t *testing.T, size int, options ...option) *world {
	base := func(c *coordinator.Config) {
		coordtest.WithPeers(c)
		c.Definitions, c.FileGrace = nil, 3*time.Second
		if !testing.Verbose() {
			c.Logger = slog.New(slog.DiscardHandler)
		}
	}
	w := &world{t: t, options: append([]option{base}, options...)}
	w.nodes = append(w.nodes, coordtest.New(t, append(slices.Clone(w.options), func(c *coordinator.Config) {
		c.Definitions = []definitions.Folder{{Name: "testdata", FS: os.DirFS("testdata")}}
	})...))
	for len(w.nodes) < size {
		w.addNode()
	}
	return w
}

// withLocal runs a test with the local store, in simulated time.
func withLocal(t *testing.T, size int, test func(*world), options ...option) {
	coordtest.FakeTime(t, func(t *testing.T) { test(newWorld(t, size, append([]option{coordtest.InMemory}, options...)...)) })
}

// withS3 runs a test with a real object store, and so in real time. A slow machine must not cause elections.
func withS3(t *testing.T, size int, test func(*world), options ...option) {
	test(newBucketWorld(t, testenv.NewVersityGateway(t), size, options...))
}

func newBucketWorld(t *testing.T, server *testenv.S3Server, size int, options ...option) *world {
	w := newWorld(t, size, append(options, inBucket(server), func(c *coordinator.Config) {
		c.FileGrace, c.Cluster.ElectionTimeout = 6*time.Second, config.Duration(3*time.Second)
	})...)
	w.bucket = server
	return w
}

func inBucket(server *testenv.S3Server) option {
	return func(c *coordinator.Config) {
		c.Files.S3 = &s3.Bucket{
			URL: server.URL, Name: testenv.S3Bucket, AccessKey: testenv.S3AccessKey, SecretKeyFile: server.SecretFile,
		}
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) addNode(options ...option) {
	w.nodes = append(w.nodes, w.nodes[0].AddNode(slices.Concat(w.options, options)...))
}

func (w *world) stop(node int) { w.must(w.nodes[node].Stop(w.t.Context())) }

func (w *world) start(node int, options ...option) {
	same := func(c *coordinator.Config) { *c = w.nodes[node].Config }
	w.nodes[node] = coordtest.New(w.t, append([]option{same}, options...)...)
}

func (w *world) id(node int) string { return w.nodes[node].Cluster().SeenBy }

func (w *world) eventually(what string, ok func() bool) {
	w.t.Helper()
	for begun, tick := time.Now(), time.Tick(250*time.Millisecond); !ok(); <-tick {
		if time.Since(begun) > 3*time.Minute {
			w.t.Fatal("waited in vain until " + what)
		}
	}
}

// waitCount waits until the status of the cluster has a matching count of the files.
func (w *world) waitCount(what string, ok func(*userapi.Files) bool) (count *userapi.Files) {
	w.t.Helper()
	w.eventually(what, func() bool {
		count = w.nodes[0].Cluster().Files
		return count != nil && ok(count)
	})
	return count
}

// file is an input or a result.
type file struct {
	data      []byte
	job, path string // paths of their URLs
}

func (f file) sum() string { return coordtest.Output{Data: f.data}.SHA256() }

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%32d", rand.Uint64()))).Read(data)
	return data
}

func (w *world) tryUpload(node int, data []byte) *coordtest.Answer {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, _ := form.CreateFormFile("data", "data.bin")
	_, _ = part.Write(data)
	w.must(form.Close())
	return w.nodes[node].Do(coordtest.Request{Method: "POST", Path: "/rest/trial", Type: form.FormDataContentType(), Body: &body})
}

// upload creates a job with an input.
func (w *world) upload(node int, data []byte) file {
	w.t.Helper()
	a := w.tryUpload(node, data)
	if a.Status != http.StatusSeeOther {
		w.t.Fatalf("create a job: %d %s", a.Status, a.Text())
	}
	job := "/rest/trial/" + coordtest.JobID(a.Header.Get("Location"))
	return file{data, job, job + "/parameters/data"}
}

// download returns what arrives, and an error if it is not the whole answer.
func (w *world) download(node int, f file) (status int, data []byte, err error) {
	response, err := w.nodes[node].Client.Get(w.nodes[node].URL + f.path)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	data, err = io.ReadAll(response.Body)
	return response.StatusCode, data, err
}

func (w *world) wantReadable(node int, files ...file) {
	w.t.Helper()
	for _, f := range files {
		if status, data, err := w.download(node, f); status != http.StatusOK || err != nil || !bytes.Equal(data, f.data) {
			w.t.Errorf("node %d, %s: status %d, %d of %d bytes, %v: %.150q", node, f.path, status, len(data), len(f.data), err, data)
		}
	}
}

func (w *world) wantBusy(a *coordtest.Answer) {
	w.t.Helper()
	if a.Status != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" {
		w.t.Errorf("want 503 with Retry-After; got %d %.200q", a.Status, a.Text())
	}
}

func (w *world) pathOn(node int, f file) string {
	return filepath.Join(w.nodes[node].Config.Dir, "content", "sha256", f.sum()[:2], f.sum())
}

// holders returns the nodes with an intact copy on their disks.
func (w *world) holders(f file) (nodes []int) {
	for node := range w.nodes {
		if data, err := os.ReadFile(w.pathOn(node, f)); err == nil && bytes.Equal(data, f.data) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (w *world) waitHolders(want int, files ...file) {
	w.t.Helper()
	for _, f := range files {
		w.eventually(fmt.Sprint(want, " nodes have a file"), func() bool { return len(w.holders(f)) == want })
	}
}

// settle waits until files are where they stay.
func (w *world) settle(files ...file) {
	w.t.Helper()
	if w.bucket != nil {
		w.waitHolders(0, files...)
	} else {
		w.waitHolders(3, files...)
	}
}

// copies returns the paths of all copies, in the bucket too.
func (w *world) copies(f file) (paths []string) {
	if w.bucket != nil {
		paths, _ = filepath.Glob(filepath.Join(w.bucket.Folder, "*", "sha256", "*", f.sum()))
	}
	for _, node := range w.holders(f) {
		paths = append(paths, w.pathOn(node, f))
	}
	return paths
}

// damage changes one bit in each file.
func (w *world) damage(paths ...string) {
	for _, path := range paths {
		data, err := os.ReadFile(path)
		w.must(err)
		data[len(data)/2] ^= 1
		w.must(os.Chmod(path, 0o600))
		w.must(os.WriteFile(path, data, 0o600))
	}
}

// failedStart returns the error of a start that must fail.
func failedStart(t *testing.T, cfg coordinator.Config) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := coordinator.Start(ctx, cfg)
	if err == nil {
		t.Fatal("the node has started", s.Stop(ctx))
	}
	return err.Error()
}
