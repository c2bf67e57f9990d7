package sftpserver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestTurns: with one place, each site is served when the turn of the site before it ends.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, begun := newTurns(1), time.Now()
		go turns.rotate(t.Context())
		served := make(chan string, 4)
		for _, c := range []struct {
			site      string
			open      int32
			bytes     int64
			wantAfter time.Duration
		}{
			{"idle", 0, 0, 0},
			{"fast", 1, turnBytes, maxIdle},
			{"slow", 1, 1000, maxIdle + shortTurn},
			{"last", 0, 0, maxIdle + shortTurn + longTurn},
		} {
			s := &session{site: c.site}
			s.ctx, s.end = context.WithCancel(t.Context())
			s.handles.Store(c.open)
			s.received.Store(c.bytes)
			go func() {
				defer turns.leave(s)
				if ok := turns.enter(s, false); !ok || (time.Since(begun)-c.wantAfter).Abs() > time.Second {
					t.Errorf("site %s: served (%v) after %v, want after %v", c.site, ok, time.Since(begun), c.wantAfter)
				}
				<-s.ctx.Done()
				served <- c.site
			}()
			synctest.Wait()
		}
		if turns.enter(&session{site: "idle", ctx: t.Context()}, true) {
			t.Error("an extra connection was served while sites wait")
		}
		time.Sleep(time.Hour)
		if len(served) != 3 {
			t.Errorf("%d turns have ended, want 3: nobody waits for the last one", len(served))
		}
	})
}
