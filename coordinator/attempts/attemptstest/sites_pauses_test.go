package attemptstest

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/sites"
	"consort/shared/siteapi"
)

// pausingContext stops the goroutine that first waits for it, as the pause of a virtual machine would.
type pausingContext struct {
	context.Context
	pause func()
}

func (c pausingContext) Done() <-chan struct{} {
	c.pause()
	return c.Context.Done()
}

func TestPauseIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sites.NewPresence(time.Minute, nil, func() string { return "https://consort.example" })
		if err := p.StorePoll("paris", siteapi.PollRequest{Boot: "a", Capabilities: currentAgent}, time.Now()); err != nil {
			t.Fatal(err)
		}

		const pause = 100 * time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), pause+time.Hour)
		defer cancel()
		p.WatchPauses(pausingContext{ctx, sync.OnceFunc(func() {
			time.Sleep(pause)
			if got := p.Silence("paris"); got != 0 {
				t.Errorf("the silence after a pause is %v, want 0", got)
			}
		})})
		if got := p.Silence("paris"); got != time.Hour {
			t.Errorf("the silence after an hour of running is %v, want 1h", got)
		}
	})
}
