package batch

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// stream prepares and submits a job at each interval, as attempts do. It returns how long each waited for its submit.
func (w *arraySite) stream(jobs []*Job, interval time.Duration) []time.Duration {
	waits := make([]time.Duration, len(jobs))
	var all sync.WaitGroup
	for i, j := range jobs {
		all.Go(func() {
			done := w.Expect(j.spec)
			time.Sleep(30 * time.Millisecond)
			done()
			ready := time.Now()
			if err := j.Submit(w.Context(), func(string) {}); err != nil {
				w.Errorf("submit %s: %v", j.spec.Name, err)
			}
			waits[i] = time.Since(ready)
		})
		time.Sleep(interval)
	}
	all.Wait()
	return waits
}

// TestJobsWithoutPartnersDoNotWait: neither for each other, nor for a burst of other jobs.
func TestJobsWithoutPartnersDoNotWait(t *testing.T) {
	for name, differ := range map[string]func(*Spec, int){
		"owner":     func(s *Spec, i int) { s.Owner = fmt.Sprint("user", i%3) },
		"memory":    func(s *Spec, i int) { s.Resources.MemoryBytes = int64(i+1) << 20 },
		"placement": func(s *Spec, i int) { s.Owner, s.Placement.Account = "bob", fmt.Sprint("a", i) },
	} {
		simulateArrays(t, func(w *arraySite) {
			var others sync.WaitGroup
			equal := w.prepare(30)
			others.Go(func() { w.stream(equal, 100*time.Millisecond) })
			i := 0
			for n, wait := range w.stream(w.prepare(9, func(s *Spec) { differ(s, i); i++ }), time.Second/3) {
				if wait > time.Microsecond { // each submit takes a nanosecond
					w.Errorf("with another %s, job %d has waited %v, want no wait", name, n, wait)
				}
			}
			others.Wait()
			w.wantSubmits(9+1, 29) // nothing announces a partner of the first equal job
		})
	}
}

func TestLongBurstHasSeveralArrays(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		for n, wait := range w.stream(w.prepare(40), 300*time.Millisecond) {
			if wait > maxBurstWait {
				w.Errorf("job %d has waited %v, want at most %v", n, wait, maxBurstWait)
			}
		}
		w.wantSubmits(1, 17, 17, 5)
	})
}
