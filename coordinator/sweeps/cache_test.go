package sweeps

import "testing"

func TestCacheCountsBytes(t *testing.T) {
	ids := func(c *cache) (all string) {
		for _, e := range c.entries {
			all += e.id
		}
		return all
	}
	var c cache
	c.entry("a", maxCached/4)
	c.entry("b", maxCached/4)
	c.entry("c", maxCached/4).resultMemory.Store(maxCached / 2)
	if c.entry("c", maxCached/4); ids(&c) != "bc" {
		t.Errorf("after the results of c were read, the cache has %q, want bc", ids(&c))
	}
	if c.entry("d", 2*maxCached); ids(&c) != "d" {
		t.Errorf("with a sweep above the limit, the cache has %q, want only d", ids(&c))
	}
}
