package replica

import (
	"context"
	"sync"
	"time"
)

// timeLimit gives commands their time limit. Those that begin at almost the same time share one timer.
type timeLimit struct {
	mu         sync.Mutex
	current    context.Context
	sharedTill time.Time
}

// after returns a context that ends with parent, or between 99 % and 100 % of timeout after now.
func (t *timeLimit) after(parent context.Context, now time.Time, timeout time.Duration) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !now.Before(t.sharedTill) {
		limit, cancel := context.WithDeadline(parent, now.Add(timeout))
		_ = cancel // the deadline releases the context
		t.current, t.sharedTill = limit, now.Add(timeout/100)
	}
	return t.current
}
