package projectfiles

import (
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	cacheBytes = 24 << 20
	entryBytes = 300
	minEntries = 2 // the folder and the sources of a sweep, which each of its rows needs
)

// cache keeps what was made from stored files. These never change.
type cache struct {
	making chan struct{} // limits the memory for parsing

	mu      sync.Mutex
	entries *simplelru.LRU[string, cached]
	bytes   int
}

type cached struct {
	value any
	bytes int
}

func newCache() *cache {
	c := &cache{making: make(chan struct{}, 2)}
	c.entries, _ = simplelru.NewLRU(math.MaxInt, func(_ string, e cached) { c.bytes -= e.bytes }) // the size is valid
	return c
}

// load returns the value of a key. build makes a missing value, and returns its size in bytes.
func load[T any](c *cache, key string, build func() (T, int, error)) (T, error) {
	if value, ok := c.get(key).(T); ok {
		return value, nil
	}

	c.making <- struct{}{}
	defer func() { <-c.making }()
	if value, ok := c.get(key).(T); ok {
		return value, nil
	}
	value, bytes, err := build()
	if err == nil {
		c.add(key, cached{value, entryBytes + bytes})
	}
	return value, err
}

func (c *cache) get(key string) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries.Get(key); ok {
		return e.value
	}
	return nil
}

func (c *cache) add(key string, e cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Remove(key)
	c.entries.Add(key, e)
	c.bytes += e.bytes
	for c.bytes > cacheBytes && c.entries.Len() > minEntries {
		c.entries.RemoveOldest()
	}
}
