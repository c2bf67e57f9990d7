package replica

import "sync"

// minSecondGroup is how many commands must wait before a second group is sent, which is then written to the log while
// the first one is applied. For fewer commands, its syncs cost more than that gains.
const minSecondGroup = 32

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
}

func (g *groupCommit) add(p *proposal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, p)
	if g.maySend(g.active) {
		g.active++
		go g.sendWaiting()
	}
}

func (g *groupCommit) sendWaiting() {
	for group := g.next(); group != nil; group = g.next() {
		g.send(group)
	}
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
