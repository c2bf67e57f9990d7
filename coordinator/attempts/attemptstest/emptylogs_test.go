package attemptstest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// TestEmptyLogNeedsNoRequest: the lease has its proof as soon as the store keeps the empty file. It proves nothing else.
func TestEmptyLogNeedsNoRequest(t *testing.T) {
	w := newWorld(t)
	_, first := w.StartTrial()
	if first.EmptyLogs != nil {
		t.Errorf("a new cluster gives the proofs %v, want none", first.EmptyLogs)
	}
	private := coordtest.MainOutput("somebody else's data")
	first.Commit(siteapi.Facts{Logs: []siteapi.Log{first.StoreLog("stdout", "")}}, private)

	job, a := w.StartTrial()
	foreign := siteapi.Log{Name: "stdout", SHA256: private.SHA256(), Proof: a.EmptyLogs["stdout"]}
	report := siteapi.Report{State: "running", Facts: siteapi.Facts{Logs: []siteapi.Log{foreign}}}
	if status, _ := w.Site.Call(a.Path()+"/report", report, nil); status != http.StatusBadRequest {
		t.Errorf("the proof with another file: status %d, want 400", status)
	}
	empty := siteapi.Log{Name: "stdout", SHA256: ids.EmptySHA256, Proof: a.EmptyLogs["stdout"]}
	a.Commit(siteapi.Facts{Logs: []siteapi.Log{empty}}, coordtest.MainOutput("42"))
	if got := w.Want(http.StatusOK, w.Get(job+"/stdout")).Text(); got != "" {
		t.Errorf("the log is %q, want an empty one", got)
	}
}

// TestEmptyLogAfterDeletion: while a job runs, the last other job with an empty file is deleted.
func TestEmptyLogAfterDeletion(t *testing.T) {
	w := newWorld(t)
	other, first := w.StartTrial()
	first.Commit(siteapi.Facts{Logs: []siteapi.Log{first.StoreLog("stdout", "")}}, coordtest.MainOutput("1"))
	job, a := w.StartTrial()
	w.Post(other, "ACTION", "DELETE")
	stored := filepath.Join(w.Config.Dir, "content", "sha256", ids.EmptySHA256[:2], ids.EmptySHA256)
	if err := os.Remove(stored); err != nil { // as housekeeping does later
		t.Fatal(err)
	}

	empty := siteapi.Log{Name: "stdout", SHA256: ids.EmptySHA256, Proof: a.EmptyLogs["stdout"]}
	a.Fail("definition", "broken", siteapi.Facts{Logs: []siteapi.Log{empty}})
	if text := w.snapshot(job); strings.Contains(text, "not stored") {
		t.Errorf("the log and the signed record were dropped: %s", text)
	}
}
