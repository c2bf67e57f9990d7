package attempt

import (
	"errors"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
)

// TestCodeThatNeverRan: what ends a batch job before the start of its code is a fault of the site.
func TestCodeThatNeverRan(t *testing.T) {
	plain := &definition.Definition{Run: definition.Run{Exit: definition.Exit{OK: []int{0}}}}
	inParts := new(*plain)
	inParts.Checkpoint = &definition.Checkpoint{Signal: "USR1", Files: []string{"state"}, Exit: 85}
	timeout, saved := batch.Record{Cause: batch.OverRunLimit}, batch.Record{Cause: batch.Exited, ExitCode: 85}

	for name, c := range map[string]struct {
		d                          *definition.Definition
		end                        batch.Record
		started, launches, adopted bool
		want                       definition.Class
	}{
		"the sandbox of a part hangs": {inParts, timeout, false, false, false, definition.ClassSiteTransient},
		"the module of a part hangs":  {inParts, timeout, true, true, false, definition.ClassSiteTransient},
		"the sandbox of a job hangs":  {plain, timeout, false, false, false, definition.ClassSiteTransient},
		"the module of a job hangs":   {plain, timeout, true, true, false, definition.ClassSiteTransient},
		"the code of a job hangs":     {plain, timeout, true, false, false, definition.ClassRunLimit},
		"a part without its folder":   {inParts, saved, false, false, true, definition.ClassLost},
	} {
		a := newAttempt(t)
		a.data.Part, a.data.Adopted = workspace.Part{Limit: 9 * time.Second, End: batch.NoticeWallTime}, c.adopted
		if c.started {
			jobtest.MarkStarted(t, a.Job)
		}
		if c.launches {
			write(t, a.Dir.MetaFile(jobdir.LaunchFile), "the code has not started\n")
		}
		if got, _ := errors.AsType[*job.Failure](a.failureOf(c.end, c.d)); got == nil || got.Class != c.want {
			t.Errorf("%s: got %#v, want the class %s", name, got, c.want)
		}
	}
}
