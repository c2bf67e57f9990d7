package attemptstest

import (
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestForeignLog: a site cannot show somebody else's file as a log of its job: not by its hash, and not with the
// proof of another log.
func TestForeignLog(t *testing.T) {
	w := newWorld(t)
	private := coordtest.MainOutput("somebody else's data")
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	w.Site.Complete(job, private)
	earlierJob, earlier := w.StartTrial()
	proven := earlier.StoreLog("stdout", "mine")
	mine, a := w.StartTrial()
	stderr := a.StoreLog("stderr", "mine too")
	stderr.Name = "stdout"
	unproven := siteapi.Log{Name: "stdout", SHA256: private.SHA256(), Size: int64(len(private.Data)), FullSize: 1}
	for name, log := range map[string]siteapi.Log{"no proof": unproven, "of another attempt": proven, "of another stream": stderr} {
		facts := siteapi.Facts{Logs: []siteapi.Log{log}}
		for call, message := range map[string]any{
			"/report": siteapi.Report{State: "running", Facts: facts},
			"/commit": siteapi.CommitRequest{Facts: facts},
		} {
			status, e := w.Site.Call(a.Path()+call, message, nil)
			if status != 400 || !strings.Contains(e.Message, "proof") {
				t.Errorf("%s, %s: %d %+v", call, name, status, e)
			}
		}
	}
	a.Fail("user", "over", siteapi.Facts{Logs: []siteapi.Log{unproven, proven, stderr}})
	if text := w.Get(mine + "/stdout").Text(); strings.Contains(text, "somebody") || strings.HasPrefix(text, "mine") {
		t.Errorf("shown: %s", text)
	}
	earlier.Fail("user", "over", siteapi.Facts{Logs: []siteapi.Log{proven}})
	if text := w.Get(earlierJob + "/stdout").Text(); text != "mine" {
		t.Errorf("the log that was proven: %q", text)
	}
}
