package batch

import (
	"context"
	"sync"
	"testing"
	"time"
)

// TestWithdraw: 100 recalls that arrive one after the other end within seconds, and need few commands.
func TestWithdraw(t *testing.T) {
	for name, configure := range map[string]func(*arraySite, *TrackerConfig){
		"single jobs":   func(w *arraySite, cfg *TrackerConfig) { cfg.System = w.system },
		"array members": func(*arraySite, *TrackerConfig) {},
		"tickets": func(w *arraySite, cfg *TrackerConfig) {
			cfg.System = w.system
			cfg.Pack = true
		},
		"submit limit": func(w *arraySite, cfg *TrackerConfig) {
			cfg.System = w.system
			w.system.submit = func(*slowSystem, Spec) error { return ErrBusy }
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateArrays(t, func(w *arraySite) {
				w.stop()
				cfg := TrackerConfig{System: slowArrays{w.system, w}, Work: w.dir}
				configure(w, &cfg)
				w.Tracker = NewTracker(cfg)
				w.run()
				w.checkWithdrawals(w.prepare(100))
			})
		})
	}
}

func (w *arraySite) checkWithdrawals(jobs []*Job) {
	ctx, stop := context.WithTimeout(w.Context(), 5*time.Second)
	defer stop()
	var submits sync.WaitGroup
	for _, j := range jobs {
		submits.Go(func() { _ = j.Submit(ctx, func(string) {}) })
	}
	<-ctx.Done()
	submits.Wait()

	before := w.system.count("queue")
	for _, j := range jobs {
		j.Withdraw()
		time.Sleep(5 * time.Millisecond)
	}
	time.Sleep(2 * time.Second)

	for _, j := range jobs {
		w.awaitEnd(j, Cancelled, 0)
		j.Close()
	}
	cancels, queries := w.system.count("cancel"), w.system.count("queue")-before
	if cancels > 3 || queries > 3 {
		w.Errorf("got %d cancels and %d queries, want at most 3 of each", cancels, queries)
	}
	w.await("an empty queue", time.Minute, w.system.isIdle)
	if left := w.ticketsByFamily(); len(left) > 0 {
		w.Errorf("got the tickets %v, want none", left)
	}
}
