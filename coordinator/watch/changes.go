package watch

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"consort/shared/retry"
)

const (
	// changesWait is how long Since waits for a change.
	changesWait = 20 * time.Second
	// changesPause is how long Since waits after a change, to return more at once.
	changesPause = 50 * time.Millisecond
)

// Changes remembers in which order things in the memory of this node have changed, so that other nodes can follow.
type Changes struct {
	source string

	mu      sync.Mutex
	last    uint64
	numbers map[string]uint64 // of the last change, by key
	marked  chan struct{}     // closed at the next change; nil if no caller waits
}

// Cursor shows which changes a follower has. With the cursor of another Changes, or the zero one, it gets all keys.
type Cursor struct {
	Source string
	Number uint64
}

// NewChanges returns an empty Changes.
func NewChanges() *Changes { return &Changes{source: rand.Text(), numbers: map[string]uint64{}} }

// Mark records that a thing has changed.
func (c *Changes) Mark(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	c.numbers[key] = c.last
	if c.marked != nil {
		close(c.marked)
		c.marked = nil
	}
}

// Forget removes a key.
func (c *Changes) Forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.numbers, key)
}

// Since returns at most limit keys that changed after the cursor. If there is none, it waits for a while.
func (c *Changes) Since(ctx context.Context, after Cursor, limit int) (keys []string, next Cursor) {
	keys, next, marked := c.read(after, limit)
	if next != after {
		return keys, next
	}
	select {
	case <-marked:
		_ = retry.Sleep(ctx, changesPause)
	case <-time.After(changesWait):
	case <-ctx.Done():
	}
	keys, next, _ = c.read(after, limit)
	return keys, next
}

func (c *Changes) read(after Cursor, limit int) (keys []string, next Cursor, marked <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, number := range c.numbers {
		if after.Source != c.source || number > after.Number {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(c.numbers[a], c.numbers[b]) })
	next = Cursor{c.source, c.last}
	if len(keys) > limit {
		keys, next.Number = keys[:limit], c.numbers[keys[limit-1]]
	}
	if c.marked == nil {
		c.marked = make(chan struct{})
	}
	return keys, next, c.marked
}
