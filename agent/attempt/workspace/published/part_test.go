package published

import (
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
)

// TestEndInDoubt: squeue has failed on the node, and the code ends with 0 both after saving and after finishing.
func TestEndInDoubt(t *testing.T) {
	d := &definition.Definition{
		Run:        definition.Run{Exit: definition.Exit{OK: []int{0}}},
		Checkpoint: &definition.Checkpoint{Signal: "TERM", Files: []string{"state"}},
	}
	for name, c := range map[string]struct {
		usage, file    string
		fails, isNoted bool
	}{
		"a step has saved": {"1 1 1 1\n", "state", true, false},
		"no step was seen": {"1 1 1 0\n", "state", false, true},
		"nothing is saved": {"1 1 1 1\n", "other", false, false},
	} {
		a := &workspace.Ended{OnDisk: workspace.OnDisk{Job: jobtest.New(t)}, End: batch.Record{Ended: true, Cause: batch.Exited}}
		jobtest.MarkStarted(t, a.Job)
		jobtest.Write(t, a.Dir.MetaFile("unanswered"), "")
		jobtest.Write(t, a.Dir.MetaFile("usage"), c.usage)
		jobtest.Write(t, filepath.Join(a.Dir.Work(), c.file), "saved")

		err := new(Workspace).EndOfPart(t.Context(), &definition.Bundle{Definition: d}, a)
		isNoted := strings.Contains(jobtest.Notes(a.Job), "squeue failed")
		if (err != nil) != c.fails || isNoted != c.isNoted {
			t.Errorf("%s: got %v and the notes %q; want a failure: %v, a note: %v", name, err, jobtest.Notes(a.Job), c.fails, c.isNoted)
		}
	}
}
