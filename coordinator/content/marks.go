package content

import (
	"maps"
	"sync"
	"time"
)

// Marks is a set of files, each of which leaves it after a time. The zero value is empty.
type Marks struct {
	mu      sync.Mutex
	until   map[string]time.Time
	cleaned time.Time
}

// Add adds a file for a time.
func (m *Marks) Add(sum string, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.until == nil {
		m.until = map[string]time.Time{}
	}
	now := time.Now()
	if now.Sub(m.cleaned) > time.Minute {
		maps.DeleteFunc(m.until, func(_ string, until time.Time) bool { return now.After(until) })
		m.cleaned = now
	}
	m.until[sum] = now.Add(d)
}

// Has reports whether a file is in the set.
func (m *Marks) Has(sum string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Now().Before(m.until[sum])
}
