package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	// ristretto and glog start goroutines that never end.
	goleak.VerifyTestMain(testenv.MainInMemory(m),
		goleak.IgnoreTopFunction("github.com/golang/glog.(*fileSink).flushDaemon"),
		goleak.IgnoreTopFunction("go.opencensus.io/stats/view.(*worker).start"))
}

// testStore is a store with its own log.
type testStore struct {
	t      testing.TB
	s      *Store
	index  uint64
	time   int64
	events []Event
}

func testConfig(t testing.TB, dir string) Config {
	return Config{Dir: dir, Logger: slog.New(slog.DiscardHandler), unsafeNoSync: true}
}

func newTestStore(t testing.TB) *testStore {
	t.Helper()
	w := &testStore{t: t, time: 1_000_000_000}
	cfg := testConfig(t, t.TempDir())
	cfg.Publish = func(e []Event) { w.events = append(w.events, e...) }
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	w.s = s
	t.Cleanup(func() { _ = w.s.Close() })
	return w
}

func openStore(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := Open(testConfig(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func (w *testStore) entry(c *command.Command) Entry {
	w.t.Helper()
	w.index++
	w.time += 1_000_000
	c = proto.CloneOf(c)
	c.TimeUs = w.time
	data, err := command.Encode(c)
	if err != nil {
		w.t.Fatal(err)
	}
	return Entry{Index: w.index, Term: 1, Data: data}
}

func (w *testStore) command(c *command.Command) *command.Result {
	w.t.Helper()
	results, err := w.s.ApplyBatch([]Entry{w.entry(c)})
	if err != nil {
		w.t.Fatal(err)
	}
	return results[0].(*command.Result)
}

func (w *testStore) apply(body proto.Message) *command.Result {
	w.t.Helper()
	return w.command(command.New("", body))
}

// expect applies a command and checks the code of its result.
func (w *testStore) expect(code command.Result_Code, body proto.Message) *command.Result {
	w.t.Helper()
	r := w.apply(body)
	if r.Code != code {
		w.t.Fatalf("%T: got %v (%s), want %v", body, r.Code, r.Message, code)
	}
	if (code == command.Result_OK) != (r.Message == "") {
		w.t.Errorf("%T: code %v with message %q", body, r.Code, r.Message)
	}
	return r
}

func (w *testStore) ok(body proto.Message) *command.Result {
	w.t.Helper()
	return w.expect(command.Result_OK, body)
}

func (w *testStore) view(fn func(*View) error) {
	w.t.Helper()
	if err := w.s.View(fn); err != nil {
		w.t.Fatal(err)
	}
}

func (w *testStore) head(id string) *Job {
	w.t.Helper()
	var j *Job
	w.view(func(v *View) (err error) { j, err = v.JobOrDeleted(id); return err })
	return j
}

func (w *testStore) phase(id, want string) *Job {
	w.t.Helper()
	j := w.head(id)
	if j.Phase != want {
		w.t.Fatalf("job %s is %s, want %s", id, j.Phase, want)
	}
	return j
}

func (w *testStore) list(q ListQuery) []string {
	w.t.Helper()
	var found []string
	w.view(func(v *View) error {
		for j, err := range v.List(q) {
			if err != nil {
				return err
			}
			found = append(found, j.Id)
		}
		return nil
	})
	return found
}

// reopen closes the store and opens it again.
func (w *testStore) reopen() {
	w.t.Helper()
	cfg := w.s.cfg
	if err := w.s.Close(); err != nil {
		w.t.Fatal(err)
	}
	s, err := Open(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	w.s = s
}

func (s *Store) mustHash(t testing.TB) string {
	t.Helper()
	h, err := s.Hash()
	if err != nil {
		t.Fatal(err)
	}
	return hex.EncodeToString(h)
}

// snapshotBytes returns the stream of a snapshot.
func snapshotBytes(t testing.TB, s *Store) []byte {
	t.Helper()
	snap, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	var b bytes.Buffer
	if n, err := snap.WriteTo(&b); err != nil || n != int64(b.Len()) {
		t.Fatalf("snapshot: %d bytes, %v; buffer has %d", n, err, b.Len())
	}
	return b.Bytes()
}

func diff(t testing.TB, want, got any) {
	t.Helper()
	if d := cmp.Diff(want, got, protocmp.Transform()); d != "" {
		t.Errorf("difference (-want +got):\n%s", d)
	}
}

func jobID(n int) string { return fmt.Sprintf("j%026d", n) }

func sha(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

const digest = "sha256:0123"

// setUp creates a cluster, a definition and an enrolled site "obs".
func (w *testStore) setUp() *testStore {
	w.t.Helper()
	w.ok(&command.CreateCluster{ClusterId: "c1", Authority: "https://c1.example"})
	w.ok(&command.PublishDefinition{Name: "probe", Version: "1.0", Digest: digest, Title: "Probe",
		Defaults: []*command.Parameter{{Name: "n", Values: []string{"7"}},
			{Name: "hidden", Values: []string{"h"}, Secret: true}},
		Files: []*command.BundleFile{{Path: "definition.toml", Sha256: sha("definition"), Size: 10}}})
	w.enrol("obs")
	return w
}

func (w *testStore) enrol(name string) {
	w.t.Helper()
	token := sha256.Sum256([]byte("token of " + name))
	public := sha256.Sum256([]byte("key of " + name))
	w.ok(&command.AddSite{Name: name, TokenSha256: token[:], LifeSeconds: 3600})
	w.ok(&command.EnrolSite{TokenSha256: token[:], PublicKey: public[:]})
}

func createJob(n int) *command.CreateJob {
	return &command.CreateJob{Id: jobID(n), Owner: "alice", Definition: "probe", Version: "1.0", Digest: digest,
		RetentionSeconds: 1000, Run: true}
}

func (w *testStore) lease(n int) uint64 {
	w.t.Helper()
	epoch := w.head(jobID(n)).Epoch + 1
	w.mustLease(n, epoch)
	return epoch
}

// grant is the command that gives a job to the site obs.
func grant(n int, epoch uint64) *command.GrantLeases {
	return &command.GrantLeases{Site: "obs", WorkFolderId: "folder",
		Leases: []*command.Lease{{Job: jobID(n), Epoch: epoch}}}
}

func (w *testStore) mustLease(n int, epoch uint64) {
	w.t.Helper()
	if r := w.ok(grant(n, epoch)); len(r.RefusedJobs) > 0 {
		w.t.Fatalf("job %d cannot be leased", n)
	}
}

func (w *testStore) cannotLease(n int, epoch uint64) {
	w.t.Helper()
	if r := w.ok(grant(n, epoch)); len(r.RefusedJobs) != 1 || r.RefusedJobs[0] != jobID(n) {
		w.t.Errorf("attempt %d of job %d: refused %v", epoch, n, r.RefusedJobs)
	}
}

// archive archives a job at a date that its user chose.
func (w *testStore) archive(n int) {
	w.t.Helper()
	w.ok(&command.UpdateJob{Id: jobID(n), DestructionUs: proto.Int64(w.time)})
	w.ok(&command.ArchiveJobs{Ids: []string{jobID(n)}, DueUs: maxTimeUs})
}

func (w *testStore) running(n int) uint64 {
	w.t.Helper()
	w.ok(createJob(n))
	epoch := w.lease(n)
	w.ok(&command.ReportAttempt{Job: jobID(n), Epoch: epoch, Site: "obs", State: AttemptRunning})
	return epoch
}

// staged stages one part with two files and returns the commit.
func (w *testStore) staged(n int, epoch uint64) *command.Commit {
	w.t.Helper()
	files := []*command.File{
		{Output: "answer", Path: "answer.txt", Sha256: sha(fmt.Sprint("answer", n)), Size: 4},
		{Output: "plot", Path: "plot.svg", Sha256: sha("plot"), Size: 5},
	}
	w.ok(&command.StageManifest{Job: jobID(n), Epoch: epoch, Site: "obs", Files: files})
	return &command.Commit{Job: jobID(n), Epoch: epoch, Site: "obs",
		Manifest: &command.Manifest{Parts: 1,
			Hash: command.ManifestHash([][]byte{command.PartHash(files)}),
			Outputs: []*command.Output{
				{Id: "answer", FileName: "answer.txt", Sha256: files[0].Sha256, Size: 4},
				{Id: "plot", FileName: "plot.svg", Sha256: files[1].Sha256, Size: 5},
			}},
		Facts: &command.Facts{ExitCode: proto.Int32(0), Logs: []*command.LogFile{{Name: "stdout", Sha256: sha("log"),
			Size: 3}}},
		Fragment: &command.Fragment{Number: 1, Payload: []byte("{}"), Signature: []byte("s")},
	}
}

func (w *testStore) completed(n int) {
	w.t.Helper()
	epoch := w.running(n)
	w.ok(w.staged(n, epoch))
	w.phase(jobID(n), "COMPLETED")
}

// purgeAll runs all waiting purges.
func (w *testStore) purgeAll(limit int32) {
	w.t.Helper()
	for range 1000 {
		var queue []string
		w.view(func(v *View) (err error) { queue, err = v.PurgeQueue(command.MaxJobs); return err })
		if len(queue) == 0 {
			return
		}
		w.ok(&command.Purge{Ids: queue, Limit: limit})
	}
	w.t.Fatal("the purge does not end")
}

// JobsUsingResults returns the jobs that use results of a job as input.
func (v *View) JobsUsingResults(id string) ([]string, error) {
	var users []string
	seen := map[string]bool{}
	err := v.forEach(newKey(tagUsedBy).raw(id), nil, func(item *badger.Item) (bool, error) {
		k := item.Key()
		if user := string(k[len(k)-ids.JobLen:]); !seen[user] {
			seen[user] = true
			users = append(users, user)
		}
		return true, nil
	})
	return users, err
}
