package attempt

import (
	"encoding/json"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/disk"
	"consort/agent/journal"
	"consort/agent/slots"
)

// TestMoveAfterRestart: the journal keeps the wait of a job, and that it is bound to its site.
func TestMoveAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, isBound := range []bool{false, true} {
			saved := record{MayRun: true, Plan: launch.Plan{IsBound: isBound}}
			new(queueFacts).update(&saved, slots.State{})
			data, err := json.Marshal(saved)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(90 * time.Second)

			entry := journal.Entry{Stage: journal.Submitting, Lease: []byte("{}"), Data: data}
			a, err := FromEntry(&Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), Logger: slog.New(slog.DiscardHandler)}}, entry)
			if err != nil {
				t.Fatal(err)
			}
			if got := a.Info().WaitSeconds; got != 90 {
				t.Errorf("got a wait of %d s, want 90", got)
			}
			if got := a.Move(); got == isBound {
				t.Errorf("bound to its site %v: Move is %v, want the opposite", isBound, got)
			}
		}
	})
}
