package job

import "sync"

// Memo remembers results that many attempts need. The zero value is ready.
type Memo[V any] struct {
	mu     sync.Mutex // is held during a computation, so that equal jobs wait for its result
	values map[string]V
}

// Get returns the value for a key. With more than limit values it starts again, which is simpler than finding the oldest.
func (m *Memo[V]) Get(key string, limit int, compute func() (V, error)) (V, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value, found := m.values[key]; found {
		return value, nil
	}

	value, err := compute()
	if err == nil {
		m.store(key, limit, value)
	}
	return value, err
}

// Lookup returns the value for a key, if there is one.
func (m *Memo[V]) Lookup(key string) (value V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, found = m.values[key]
	return value, found
}

// Set stores the value for a key.
func (m *Memo[V]) Set(key string, limit int, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.store(key, limit, value)
}

func (m *Memo[V]) store(key string, limit int, value V) {
	if m.values == nil || len(m.values) >= limit {
		m.values = map[string]V{}
	}
	m.values[key] = value
}
