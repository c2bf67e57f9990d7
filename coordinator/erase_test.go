package coordinator_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// eraseEvery is the time between two erasures.
const eraseEvery = 3 * day

// TestErasedValues checks that a few days after the deletion of a job, no file of the data folder contains its
// values. The node has no other changes, and is off for a part of the time.
func TestErasedValues(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startSimulated(t, dir, func(c *coordinator.Config) { c.Cluster.SnapshotEvery = 1 }) // one while the job is there
		paris := n.AddSite("paris")
		parameter, runID, secret, kept := rand.Text(), rand.Text(), rand.Text(), rand.Text()
		other := n.Create("trial", "text", kept)
		job := n.Create("trial", "PHASE", "RUN", "text", parameter, "RUNID", runID, "password", secret)
		paris.Complete(job)
		for _, value := range []string{parameter, runID, kept} {
			if len(filesWith(t, dir, value)) == 0 {
				t.Fatal("the search does not find a value that is there")
			}
		}
		time.Sleep(time.Hour)
		n.Do(coordtest.Request{Method: "DELETE", Path: job})
		time.Sleep(3 * time.Hour)
		halt(t, n.Server)
		time.Sleep(eraseEvery - 8*time.Hour)
		n = startSimulated(t, dir)
		time.Sleep(3 * time.Hour)
		if len(filesWith(t, dir, parameter)) == 0 {
			t.Error("erased early: that would cost a busy node too much")
		}
		time.Sleep(4 * time.Hour)
		for name, value := range map[string]string{"parameter": parameter, "RUNID": runID, "secret": secret} {
			if found := filesWith(t, dir, value); len(found) > 0 {
				t.Errorf("the %s is in %v", name, found)
			}
		}
		halt(t, n.Server)
		n = startSimulated(t, dir)
		if got := n.View(other).Parameters[0].Values; len(got) != 1 || got[0] != kept {
			t.Errorf("what another job has: %q", got)
		}
		paris.UseNode(n)
		paris.Complete(n.Create("trial", "PHASE", "RUN"))
	})
}

// filesWith returns the files below dir that contain a text.
func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile
			return nil
		}
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, strings.TrimPrefix(path, dir))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
