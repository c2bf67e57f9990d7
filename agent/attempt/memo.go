package attempt

import "sync"

// memo remembers results that many attempts need. The zero value is ready.
type memo[V any] struct {
	mu     sync.Mutex // is held during a computation, so that equal jobs wait for its result
	values map[string]V
}

// get returns the value for a key. With more than limit values it starts again, which is simpler than finding the oldest.
func (m *memo[V]) get(key string, limit int, compute func() (V, error)) (V, error) {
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

func (m *memo[V]) set(key string, limit int, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.store(key, limit, value)
}

func (m *memo[V]) store(key string, limit int, value V) {
	if m.values == nil || len(m.values) >= limit {
		m.values = map[string]V{}
	}
	m.values[key] = value
}
