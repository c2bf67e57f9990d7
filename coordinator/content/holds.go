package content

import "sync"

// holds counts the requests that need a file which has no record yet. The files of a request are stored one after the
// other, which can take hours.
type holds struct {
	mu    sync.Mutex
	count map[string]int // by SHA-256
}

// Hold protects a file from RemoveUnused until release is called.
func (s *Store) Hold(sum string) (release func()) {
	s.holds.add(sum, 1)
	return func() { s.holds.add(sum, -1) }
}

func (h *holds) add(sum string, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count == nil {
		h.count = map[string]int{}
	}
	if h.count[sum] += n; h.count[sum] == 0 {
		delete(h.count, sum)
	}
}

func (h *holds) has(sum string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.count[sum] > 0
}
