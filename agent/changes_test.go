package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestDataFileChanges: the job has a link to the site's file, whose hash was taken before the job.
func TestDataFileChanges(t *testing.T) {
	testenv.Need(t, "bwrap") // without a sandbox, the job gets a copy of a file that its account can change
	w, data := newWorld(t), t.TempDir()
	more := fmt.Sprintf("[[data]]\nurl = 'https://a.example/'\npath = %q\n", data)
	if err := os.WriteFile(w.cfg.Policy, []byte(agenttest.AllowCode+more), 0o600); err != nil {
		t.Fatal(err)
	}
	w.start()

	for content, hasChanged := range map[string]bool{"old": false, "new": true} {
		file := filepath.Join(data, content+".txt")
		if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
		lease := w.c.Lease(agenttest.Code(`until [ "$(stat -Lc %Y data.txt)" = 1 ]; do sleep 0.05; done; cp data.txt answer.txt`))
		lease.Inputs = []siteapi.Input{{Name: "data", URL: "https://a.example/" + content + ".txt"}}
		ref := w.c.Queue(lease)
		w.c.Wait(ref, "the start", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
		if err := errors.Join(os.WriteFile(file, []byte(content), 0), os.Chtimes(file, time.Time{}, time.Unix(1, 0))); err != nil {
			t.Fatal(err)
		}

		if !hasChanged {
			w.c.WaitPhase(ref, "COMPLETED")
		} else if j := w.c.WaitPhase(ref, "ERROR"); !strings.Contains(j.Message, "changed while the job waited or ran") {
			t.Errorf("the job has failed with %q, want that its input has changed", j.Message)
		}
	}
}
