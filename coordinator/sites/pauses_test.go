package sites

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/siteapi"
)

func TestPauseIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPresence(time.Minute, nil)
		if err := p.StorePoll("paris", siteapi.PollRequest{Boot: "a"}, time.Now()); err != nil {
			t.Fatal(err)
		}

		p.markRunning(time.Now())
		time.Sleep(100 * time.Hour) // nothing of the process runs
		if got := p.Silence("paris"); got != 0 {
			t.Errorf("the silence after a pause is %v, want 0", got)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		p.WatchPauses(ctx)
		if got := p.Silence("paris"); got != time.Hour {
			t.Errorf("the silence after an hour of running is %v, want 1h", got)
		}
	})
}
