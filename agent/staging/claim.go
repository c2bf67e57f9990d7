package staging

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Claim stands for a job that has cached files as inputs. The zero value protects no file.
type Claim struct{ isHeld atomic.Bool }

// Preparing notes that the job is about to copy its files. The claim may be nil.
func (c *Claim) Preparing() { c.hold(true) }

// Release notes that the job has its own copies, or must begin again. The claim may be nil.
func (c *Claim) Release() { c.hold(false) }

func (c *Claim) hold(is bool) {
	if c != nil {
		c.isHeld.Store(is)
	}
}

func (c *Claim) isPreparing() bool { return c != nil && c.isHeld.Load() }

// claims has the last two jobs that have asked for each file. The zero value is ready.
type claims struct {
	mu      sync.Mutex
	bySHA   map[string][2]*Claim
	pruneAt int
}

// Claim notes that a job needs a file, which need not be in the cache yet.
func (c *Cache) Claim(job *Claim, sha string) { c.claims.add(job, sha) }

func (c *claims) add(job *Claim, sha string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySHA == nil {
		c.bySHA = map[string][2]*Claim{}
	}
	if len(c.bySHA) > c.pruneAt {
		maps.DeleteFunc(c.bySHA, func(_ string, jobs [2]*Claim) bool { return !jobs[0].isPreparing() && !jobs[1].isPreparing() })
		c.pruneAt = 2*len(c.bySHA) + 1000
	}

	if jobs := c.bySHA[sha]; !slices.Contains(jobs[:], job) {
		c.bySHA[strings.Clone(sha)] = [2]*Claim{job, jobs[0]} // sha can be a part of a long list
	}
}

func (c *claims) of(sha string) [2]*Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySHA[sha]
}

// isAwaited reports whether a job is about to copy a file.
func (c *claims) isAwaited(sha string) bool {
	jobs := c.of(sha)
	return jobs[0].isPreparing() || jobs[1].isPreparing()
}
