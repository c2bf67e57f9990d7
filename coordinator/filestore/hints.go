package filestore

import (
	"maps"
	"slices"
	"sync"
)

// maxHints limits the memory of Hints.
const maxHints = 200_000

// Hints collects the files that this node may lack, so that a Store does not have to look at all files after each
// change. The zero value is empty.
type Hints struct {
	mu    sync.Mutex
	files map[string]bool
	all   bool
}

// Add adds a file that is new in the state, or missing or damaged on the disk.
func (h *Hints) Add(sum string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.files == nil {
		h.files = map[string]bool{}
	}
	if h.all = h.all || len(h.files) == maxHints; !h.all {
		h.files[sum] = true
	}
}

// AddAll says that any file may be lacking.
func (h *Hints) AddAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = true
}

// Take returns the hints and forgets them.
func (h *Hints) Take() (sums []string, all bool) {
	h.mu.Lock()
	files, all := h.files, h.all
	h.files, h.all = nil, false
	h.mu.Unlock()
	return slices.Sorted(maps.Keys(files)), all
}
