package replica

import (
	"sync"
	"time"
)

// minSecondGroup is how many commands must wait before a second group is sent, which is then written to the log while
// the first one is applied. For fewer commands, its syncs cost more than that gains.
const minSecondGroup = 32

// After a group of at least largeGroup commands, the next one is gathered for at most maxGathering.
const (
	largeGroup   = 8
	maxGathering = 20 * time.Millisecond
)

// groupCommit sends commands to Raft in groups, so that many commands share one sync of the state.
//
// Raft would make a batch of the few commands that arrive together. The log writes batches faster than the state
// machine applies them, so there would be many small batches, each with its own sync, however many clients there are.
// Instead, commands that arrive while a group is active wait, and are sent together. Without an active group a
// command is sent at once.
type groupCommit struct {
	send func([]*proposal) // returns when all have their results

	mu      sync.Mutex
	active  int // goroutines that send groups
	waiting []*proposal

	expected int           // commands for which gather waits; 0: it does not wait
	gathered chan struct{} // closed when they have arrived
}

func (g *groupCommit) add(p *proposal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.waiting) == 0 {
		p.done = make(chan struct{})
	} else {
		p.done = g.waiting[0].done
	}
	g.waiting = append(g.waiting, p)
	if len(g.waiting) == g.expected {
		close(g.gathered)
	}
	if g.expected == 0 && g.maySend(g.active) {
		g.active++
		go g.sendWaiting()
	}
}

func (g *groupCommit) sendWaiting() {
	for group := g.next(); group != nil; group = g.next() {
		begun := time.Now()
		g.send(group)
		if len(group) >= largeGroup {
			g.gather(min(len(group), minSecondGroup), min(time.Since(begun)/2, maxGathering))
		}
	}
}

// gather waits for n commands, unless another group is active. The clients of a large group return one after the other.
// The first one would get a group of its own, and all others would wait for its syncs.
func (g *groupCommit) gather(n int, limit time.Duration) {
	g.mu.Lock()
	if g.active > 1 || len(g.waiting) >= n {
		g.mu.Unlock()
		return
	}
	gathered := make(chan struct{})
	g.expected, g.gathered = n, gathered
	g.mu.Unlock()

	select {
	case <-gathered:
	case <-time.After(limit):
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expected = 0
}

// next takes the waiting commands. If it returns none, the calling goroutine must end.
func (g *groupCommit) next() (group []*proposal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.maySend(g.active - 1) {
		g.active--
		return nil
	}
	group, g.waiting = g.waiting, nil
	return group
}

// maySend reports whether the waiting commands may be sent while so many other groups are active.
func (g *groupCommit) maySend(others int) bool {
	return others == 0 && len(g.waiting) > 0 || others == 1 && len(g.waiting) >= minSecondGroup
}
