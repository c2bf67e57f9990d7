package batch

import (
	"testing"
	"time"
)

func TestEndOfJobScript(t *testing.T) {
	done := &Exit{Cause: Exited}
	for name, c := range map[string]struct {
		evidence
		want Cause // empty: it has not ended
	}{
		"may be requeued":     {evidence{exit: done, status: Status{State: Ending}}, ""},
		"old file exit":       {evidence{exit: done, status: Status{State: Ended, Cause: Exited}, goneFor: 1}, ""},
		"late file exit":      {evidence{status: Status{State: Ended, Cause: Exited}, goneFor: time.Second}, ""},
		"killed at its limit": {evidence{status: Status{State: Ended, Cause: OverRunLimit}, goneFor: time.Second}, OverRunLimit},
		"not listed":          {evidence{exit: done, goneFor: time.Second}, ""},
		"in the accounting":   {evidence{exit: done, goneFor: time.Second, record: Record{Ended: true, Cause: OutOfMemory}}, OutOfMemory},
		"without accounting":  {evidence{exit: done, goneFor: time.Second, noAccounting: true}, Exited},
		"silent accounting":   {evidence{exit: done, goneFor: time.Minute}, Exited},
	} {
		e := c.evidence
		e.isScript = true
		e.started = &Started{Job: "a"}
		e.queryGap = 10 * time.Second
		e.fileDelay = time.Minute
		e.maxMissing = time.Hour
		if got := decide(e).Record.Cause; got != c.want {
			t.Errorf("%s: the cause is %q, want %q", name, got, c.want)
		}
	}
}
