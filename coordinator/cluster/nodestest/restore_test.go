package nodestest

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/backupfile"
	"consort/shared/siteapi"
)

func takeBackup(t *testing.T, n *coordtest.Node) ([]byte, backupfile.Summary) {
	t.Helper()
	var file bytes.Buffer
	summary, err := n.API().Backup(t.Context(), &file)
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes(), summary
}

func restoreInto(ctx context.Context, cfg coordinator.Config, backup []byte) error {
	return coordtest.Restore(ctx, cfg, backup)
}

func recoverIn(ctx context.Context, cfg coordinator.Config) error {
	return coordinator.Recover(ctx, coordinator.Rebuild{Dir: cfg.Dir, Logger: cfg.Logger}, cfg.Dial)
}

func startWith(t *testing.T, cfg coordinator.Config) *coordtest.Node {
	return coordtest.New(t, func(c *coordinator.Config) { *c = cfg })
}

func wantMainResult(t *testing.T, n *coordtest.Node, job, want string) {
	t.Helper()
	got := n.Get("/rest/trial/" + coordtest.JobID(job) + "/results/result")
	if next := got.Header.Get("Location"); next != "" {
		got = n.Get(next)
	}
	if got.Text() != want {
		t.Errorf("result: %d %q, want %q", got.Status, got.Text(), want)
	}
}

// TestRestoreBackup: one job has ended before the backup, and one begins after it. That one must not run twice,
// although its site needs minutes to find the restored cluster, and the leader changes meanwhile.
func TestRestoreBackup(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		brest, rome := c.AddSite("brest"), c.AddSite("rome")
		ended := c.Create("trial", "PHASE", "RUN")
		brest.Complete(ended, coordtest.MainOutput("before"))
		late := c.Create("trial", "PHASE", "RUN")
		backup, summary := takeBackup(t, b)
		audit := a.Do(coordtest.Request{Method: "GET", Path: "/api/v1/audit", Token: coordtest.Operator})
		coordtest.CheckHas(t, audit.Text(), `"backup"`)
		attempt, invitation := brest.TakeLease(), a.Invite()
		stop(t, a, b, c)

		cfg := coordtest.NewConfig(t, simulated, coordtest.WithPeers)
		if err := restoreInto(t.Context(), cfg, backup); err != nil || summary.Missing > 0 {
			t.Fatalf("%+v, %v", summary, err)
		}
		for name, same := range map[string]bool{"cluster.key": true, "ssh_host_ed25519_key": true, "ca.key": false} {
			before, _ := os.ReadFile(filepath.Join(a.Config.Dir, "pki", name))
			if now, err := os.ReadFile(filepath.Join(cfg.Dir, "pki", name)); err != nil || bytes.Equal(now, before) != same {
				t.Errorf("%s is the same: %v; %v", name, !same, err)
			}
		}
		joining := cfg
		joining.Join = invitation
		wantLine(t, tryStart(t, joining), "use an empty data directory")
		n := startWith(t, cfg)
		wantMainResult(t, n, ended, "before")
		n.AddNode(simulated).Lead()

		rome.UseNode(n)
		for range 3 {
			if leases := rome.Poll(1, 25).Leases; len(leases) > 0 {
				t.Fatalf("rome got the job that runs in brest: %+v", leases)
			}
		}
		brest.UseNode(n)
		brest.Poll(0, 0, siteapi.AttemptInfo{Job: attempt.Job, Epoch: attempt.Epoch})
		attempt.Commit(siteapi.Facts{}, coordtest.MainOutput("after"))
		wantMainResult(t, n, late, "after")
		wantEqualStates(t, n, 2)

		n.Create("trial", "PHASE", "RUN")
		time.Sleep(4 * time.Minute) // a third site never reports
		rome.TakeLease()
	})
}

func TestBackupCountsLostFiles(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w, output := coordtest.NewWorld(t, coordtest.InMemory), coordtest.MainOutput("lost")
		w.Site.Complete(w.Run("trial"), output)
		_, before := takeBackup(t, w.Node)
		sum := output.SHA256()
		if err := os.Remove(filepath.Join(w.Config.Dir, "content", "sha256", sum[:2], sum)); err != nil {
			t.Fatal(err)
		}
		if _, after := takeBackup(t, w.Node); after.Missing != 1 || after.Files != before.Files-1 {
			t.Errorf("%+v, before: %+v", after, before)
		}
	})
}

// endsAfter is a context that ends after it was asked some times.
type endsAfter struct {
	context.Context
	questions int
}

func (c *endsAfter) Err() error {
	if c.questions--; c.questions < 0 {
		return context.Canceled
	}
	return nil
}

func TestMistakesWhenRestoring(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		old, ctx := coordtest.New(t, simulated), t.Context()
		id := old.Cluster().ID
		backup, _ := takeBackup(t, old)
		stop(t, old)
		wantLine(t, restoreInto(ctx, old.Config, backup), "restore into an empty directory")

		cfg := coordtest.NewConfig(t, simulated)
		wantLine(t, recoverIn(ctx, cfg), "not a coordinator's data directory")
		wantLine(t, restoreInto(ctx, cfg, []byte("some text")), "was not written by")
		wantLine(t, restoreInto(ctx, cfg, backup[:len(backup)-2000]), "its end is missing")
		wantLine(t, recoverIn(ctx, cfg), `restore" has not finished`)
		err := context.Canceled
		for steps := 0; errors.Is(err, context.Canceled); steps++ {
			wantLine(t, tryStart(t, cfg), `restore" has not finished`)
			err = restoreInto(&endsAfter{ctx, steps}, cfg, backup)
		}
		if got := startWith(t, cfg).Cluster(); err != nil || got.ID != id || len(got.Problems) > 0 {
			t.Errorf("%+v, %v", got, err)
		}
	})
}

func TestRecover(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		ctx, site := t.Context(), c.AddSite("brest")
		job := c.Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		time.Sleep(30 * time.Second) // for the copies of files
		wantLine(t, recoverIn(ctx, c.Config), "in use by another process")
		stop(t, c)
		wantLine(t, recoverIn(ctx, c.Config), "a node is still running at")

		// The last job will be in the log of c, but not in its state.
		state, earlier := filepath.Join(c.Config.Dir, "state"), filepath.Join(t.TempDir(), "state")
		if err := os.CopyFS(earlier, os.DirFS(state)); err != nil {
			t.Fatal(err)
		}
		c = startWith(t, c.Config)
		last := c.Create("trial")
		stop(t, c, b, a)
		if err := errors.Join(os.RemoveAll(state), os.Rename(earlier, state)); err != nil {
			t.Fatal(err)
		}

		c.Config.Join = ""
		recoverWithInterruptions(t, c.Config)
		n := startWith(t, c.Config)
		n.View(last)
		site.UseNode(n)
		attempt.Commit(siteapi.Facts{}, coordtest.MainOutput("once"))
		wantMainResult(t, n, job, "once")

		a.Config.Cluster.Nodes = []string{n.Addresses().Peer}
		if tryStart(t, a.Config) == nil {
			t.Error("an earlier node has become ready")
		}
		wantEqualStates(t, n.AddNode(simulated), 2)
	})
}

// recoverWithInterruptions interrupts Recover after each step that changes the folder.
func recoverWithInterruptions(t *testing.T, cfg coordinator.Config) {
	for _, steps := range []int{4, 5, 3, 4, 5, 6} { // once the log is applied, there are fewer steps
		if err := recoverIn(&endsAfter{t.Context(), steps}, cfg); !errors.Is(err, context.Canceled) {
			t.Fatalf("after %d steps: %v", steps, err)
		}
		wantLine(t, tryStart(t, cfg), `recover" has not finished`)
	}
	if err := recoverIn(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
}
