package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/userapi"
)

// worldWithNewJob returns a server whose next job has a phase, and the result table.vot if hasResult is set.
func worldWithNewJob(t *testing.T, phase string, hasResult bool) *world {
	w := newWorld(t)
	w.newJob = &userapi.Job{ID: fresh, Definition: "fold", Phase: phase, Incomplete: hasResult && phase == "ERROR"}
	if hasResult {
		w.newJob.Results = []userapi.Result{w.result("table", "table.vot", "table")}
	}
	w.jobs = append(w.jobs, w.newJob)
	return w
}

func TestSubmitDownloads(t *testing.T) {
	for _, c := range []struct {
		phase                   string
		hasResult, isDownloaded bool
		status                  int
		message                 string
	}{
		{"COMPLETED", true, true, exitOK, "The results are in "},
		{"COMPLETED", false, false, exitOK, "Nothing to download"},
		{"ERROR", true, true, exitJobError, "the results are incomplete"},
		{"ERROR", false, false, exitJobError, "ended in ERROR"},
		{"ABORTED", true, true, exitJobAborted, "was ABORTED"},
		{"HELD", true, false, exitFailure, "is HELD"},
	} {
		dir := t.TempDir()
		o := worldWithNewJob(t, c.phase, c.hasResult).run("job", "submit", "fold", "--wait", "-d", dir)
		if o.status != c.status || o.out != fresh+"\n" || !strings.Contains(o.err, c.message) {
			t.Errorf("%+v: got %+v, want that status and message, and only the id as output", c, o)
		}

		want := map[string]string{".": "/"}
		if c.isDownloaded {
			want["table.vot"] = "table"
		}
		if diff := cmp.Diff(want, readTree(t, dir)); diff != "" {
			t.Errorf("%+v: the directory (-want +got):\n%s", c, diff)
		}
	}
}

func TestSubmitDownloadsQuietlyWithJSON(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	o := worldWithNewJob(t, "COMPLETED", true).run("job", "submit", "fold", "-w", "-d", dir, "-q", "-o", "json")

	var job userapi.Job
	if err := json.Unmarshal([]byte(o.out), &job); err != nil || job.ID != fresh || o.status != exitOK || o.err != "" {
		t.Errorf("got %+v, want only the job as JSON", o)
	}
	if got := readTree(t, dir)["table.vot"]; got != "table" {
		t.Errorf("table.vot contains %q, want the result", got)
	}
}

func TestSubmitRefusesToDownload(t *testing.T) {
	w := worldWithNewJob(t, "COMPLETED", true)
	dir := t.TempDir()
	file := filepath.Join(dir, "table.vot")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}

	for message, args := range map[string][]string{
		"only with --wait": {"-d", dir},
		"-d is empty":      {"--wait", "-d", ""},
		"this is a file":   {"--wait", "-d", file},
	} {
		o := w.run(append([]string{"job", "submit", "fold"}, args...)...)
		if o.status != exitUsage || !strings.Contains(o.err, message) || len(w.submitted) > 0 {
			t.Errorf("%q: got %+v, want a usage error with %q, and no job", args, o, message)
		}
	}

	o := w.run("job", "submit", "fold", "--wait", "-d", dir)
	if o.status != exitFailure || !strings.Contains(o.err, "consort job results get "+fresh+" -d ") ||
		!strings.Contains(o.err, "--replace") {
		t.Errorf("got %+v, want a failure that says how to download without a second job", o)
	}
	if got := readTree(t, dir)["table.vot"]; got != "mine" {
		t.Errorf("the user's file contains %q, want it unchanged", got)
	}
}
