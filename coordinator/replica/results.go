package replica

import (
	"slices"
	"sync"
)

// EarlyResults is a StateMachine that has its results before they are on disk. Callers need not wait for that: the log
// has the commands, and a node applies them again after a power cut.
type EarlyResults interface {
	// ApplyAndShow is ApplyBatch. It calls shown once, when reads see the results.
	ApplyAndShow(entries []Entry, shown func(results []any)) error
}

// openGroups are the groups of this node's commands that have no results yet.
type openGroups struct {
	mu     sync.Mutex
	groups [][]*proposal
}

// add notes a group before Raft gets it. Each command must have its data in memory of its own; see isSameCommand.
func (o *openGroups) add(group []*proposal) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.groups = append(o.groups, group)
}

// take removes and returns the group that begins with a command, if accept agrees; otherwise nil. The caller must end
// the group, so each one is ended once.
func (o *openGroups) take(first []byte, accept func([]*proposal) bool) []*proposal {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, group := range o.groups {
		if isSameCommand(group[0].data, first) && accept(group) {
			o.groups = slices.Delete(o.groups, i, i+1)
			return group
		}
	}
	return nil
}

// isSameCommand compares places in memory, because commands can be equal. On the leader, Raft passes on what it got.
func isSameCommand(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && &a[0] == &b[0] }

// endAppliedGroups gives their results to the groups that are whole among the entries. Others wait for Raft.
func (r *Replica) endAppliedGroups(entries []Entry, results []any) {
	for i := 0; i < len(entries); {
		rest := entries[i:]
		group := r.open.take(rest[0].Data, func(group []*proposal) bool {
			return slices.EqualFunc(group, rest[:min(len(group), len(rest))],
				func(p *proposal, e Entry) bool { return isSameCommand(p.data, e.Data) })
		})
		if group != nil {
			r.endGroup(group, func(n int) (outcome, error) { return outcome{results[i+n], rest[n].Index}, nil })
		}
		i += max(len(group), 1)
	}
}

// endGroup gives each command its result, and wakes the callers.
func (r *Replica) endGroup(group []*proposal, result func(n int) (outcome, error)) {
	for n, p := range group {
		p.outcome, p.err = result(n)
		<-r.inFlight
	}
	close(group[0].done)
}
