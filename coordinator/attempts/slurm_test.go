package attempts

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// The job 3 waits in Slurm for an array with the jobs 1 and 2. Then something happens to job 2.
func TestTaskLeavesArray(t *testing.T) {
	id := func(n int) string { return fmt.Sprintf("j%026d", n) }
	sweep, digest := "s"+strings.Repeat("0", 26), strings.Repeat("d", 64)
	failure := &command.FailAttempt{Job: id(2), Epoch: 1, Site: "obs", Class: "user", Message: "no room"}
	failureInSlurm := proto.CloneOf(failure)
	failureInSlurm.Facts = &command.Facts{BatchId: "7_2"}
	reset := &command.ResetRows{Id: sweep, Revision: 1, Rows: []*command.ResetRows_Row{{Index: 1, Job: id(2)}}}

	for _, c := range []struct {
		name, kind string
		event      proto.Message
		isRecalled bool
	}{
		{"retried", "afterok", reset, true},
		{"failed", "afterok", failure, true},
		{"failed, which is awaited", "afternotok", failure, true},
		{"aborted", "afterok", &command.AbortJob{Id: id(2)}, true},
		{"held", "afterany", &command.ReturnLease{Job: id(2), Epoch: 1, Site: "obs", Hold: true}, true},
		{"returned", "afterany", &command.ReturnLease{Job: id(2), Epoch: 1, Site: "obs"}, true},
		{"failed in Slurm", "afterok", failureInSlurm, false},
		{"deleted", "afterok", &command.ChangeSweep{Id: sweep, Delete: true}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			store, ok := storeWithSite(t, digest)
			job := func(n int, row *command.RowOfSweep) *command.CreateJob {
				return &command.CreateJob{Id: id(n), Owner: "alice", Definition: "probe", Version: "1.0", Digest: digest, Run: true, Row: row}
			}
			grant := func(n int) {
				ok(&command.GrantLeases{Site: "obs", WorkFolderId: "f", Leases: []*command.Lease{{Job: id(n), Epoch: 1}}})
			}
			ok(&command.SaveSweep{
				Id: sweep, Owner: "alice", Name: "scan", Generation: 1, Rows: 2, SlurmArray: true,
				Plan: &command.File{Sha256: digest, Size: 1}, Definition: "probe", Version: "1.0", Digest: digest,
			})
			ok(&command.StartRows{Id: sweep, Revision: 1, Jobs: []*command.CreateJob{
				job(1, &command.RowOfSweep{Name: "1"}), job(2, &command.RowOfSweep{Name: "2", Index: 1}),
			}})
			grant(1)
			grant(2)

			last := job(3, nil)
			last.ForSlurm = true
			last.After = &command.After{All: []*command.After_Condition{{Any: []*command.Dependency{{Kind: c.kind, Source: sweep}}}}}
			ok(last)
			last.After.All[0].Any[0].Array = sweep
			ok(&command.ResolveJob{Id: id(3), ReadVersion: 1, ReadUs: 1, LeftToSlurm: last.After})
			grant(3)

			ok(c.event)
			if c.name == "deleted" {
				ok(&command.PassSweep{Id: sweep})
			}
			s := &Service{cfg: Config{State: store}}
			if recalled, err := s.outdatedDependents(store.OpenAttempts("obs")); err != nil || recalled[id(3)] != c.isRecalled {
				t.Errorf("the job with %s is recalled: %v (%v); want %v", c.kind, recalled[id(3)], err, c.isRecalled)
			}
		})
	}
}

// storeWithSite returns a state with the code probe and the site obs. ok applies a command that must succeed.
func storeWithSite(t *testing.T, digest string) (store *state.Store, ok func(proto.Message)) {
	store, err := state.Open(state.Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })

	var index uint64
	ok = func(body proto.Message) {
		t.Helper()
		index++
		cmd := command.New("", body)
		cmd.TimeUs = 1e9 + int64(index)*1e6
		data, err := command.Encode(cmd)
		if err != nil {
			t.Fatal(err)
		}
		results, err := store.ApplyBatch([]state.Entry{{Index: index, Term: 1, Data: data}})
		if err != nil || results[0].(*command.Result).Code != command.Result_OK {
			t.Fatalf("%T has the result %v (%v), want OK", body, results, err)
		}
	}

	token := sha256.Sum256([]byte("token"))
	ok(&command.CreateCluster{ClusterId: "c1", Authority: "https://c1.example"})
	ok(&command.PublishDefinition{
		Name: "probe", Version: "1.0", Digest: digest,
		Files: []*command.BundleFile{{Path: "definition.toml", Sha256: digest, Size: 10}},
	})
	ok(&command.AddSite{Name: "obs", TokenSha256: token[:], LifeSeconds: 3600})
	ok(&command.EnrolSite{TokenSha256: token[:], PublicKey: token[:]})
	ok(&command.FeatureLevel{Level: command.LevelFifthRelease})
	return store, ok
}
