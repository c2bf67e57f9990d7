// Package watch is the event hub of one node. A request that waits for a change of a job or a site waits here, so
// nothing in the coordinator polls.
//
// Use it in three steps: subscribe, read the state, then wait. An event only reports that something changed, so read
// the state again after each one. Events may be merged. After a restart or a restored snapshot, all subscribers
// are woken to read again.
//
// The hub does not store events for later subscribers.
package watch

import (
	"context"
	"sync"
)

// Event reports that something changed. Its fields name what it is about; the others are empty.
type Event struct {
	Job   string // id of the job
	Owner Topic  // Owner of the job; the zero topic if only its log grew
	Site  string // name of the site
	Draft bool   // the job is new, and does not run yet

	Recalls bool // sites may have to give attempts back
}

// Topic selects the events of a subscription. Use Job, Owner, Site, Work, Recalls or All.
type Topic struct {
	kind byte
	key  string
}

// All is the topic of every event.
var All = Topic{kind: 'a'}

// Work is the topic of every event that can let a job start: all except the creation of a draft.
var Work = Topic{kind: 'w'}

// Recalls is the topic of the events after which any site may have to give attempts back.
var Recalls = Topic{kind: 'r'}

// Job is the topic of one job.
func Job(id string) Topic { return Topic{'j', id} }

// Owner is the topic of all jobs of one owner. The owner of anonymous jobs is empty.
func Owner(name string) Topic { return Topic{'o', name} }

// Site is the topic of one site.
func Site(name string) Topic { return Topic{'s', name} }

// Hub passes events to subscriptions. Create one with New.
type Hub struct {
	mu     sync.Mutex
	topics map[Topic]map[*Subscription]struct{}
	open   context.Context // ends with Close
	close  context.CancelFunc
}

// New returns an empty hub.
func New() *Hub {
	h := &Hub{topics: make(map[Topic]map[*Subscription]struct{})}
	h.open, h.close = context.WithCancel(context.Background())
	return h
}

// Publish wakes the subscriptions to the topics of the events. It never waits for a subscriber.
func (h *Hub) Publish(events []Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		h.wake(All)
		if !e.Draft {
			h.wake(Work)
		}
		if e.Job != "" {
			h.wake(Job(e.Job))
		}
		if e.Recalls {
			h.wake(Recalls)
		}
		h.wake(e.Owner)
		if e.Site != "" {
			h.wake(Site(e.Site))
		}
	}
}

func (h *Hub) wake(t Topic) {
	for s := range h.topics[t] {
		s.wake()
	}
}

// WakeAll wakes every subscription to read again: after a restart, a restored snapshot or a change of the leader.
func (h *Hub) WakeAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wakeAll()
}

func (h *Hub) wakeAll() {
	for _, subs := range h.topics {
		for s := range subs {
			s.wake()
		}
	}
}

// Close wakes all subscriptions for the last time. Subscribers check Closed and stop waiting. Later subscriptions are
// woken at once.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.close()
	h.wakeAll()
}

// Closed reports whether Close was called.
func (h *Hub) Closed() bool { return h.open.Err() != nil }

// UntilClosed returns a context that also ends with Close, for a request that waits at another node.
func (h *Hub) UntilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(h.open, cancel)
	return ctx, func() { stop(); cancel() }
}

// Len returns the number of subscriptions, counted once for each of their topics.
func (h *Hub) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for _, subs := range h.topics {
		n += len(subs)
	}
	return n
}

func (h *Hub) add(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range s.topics {
		if h.topics[t] == nil {
			h.topics[t] = make(map[*Subscription]struct{})
		}
		h.topics[t][s] = struct{}{}
	}
	if h.Closed() {
		s.wake()
	}
}

func (h *Hub) remove(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range s.topics {
		delete(h.topics[t], s)
		if len(h.topics[t]) == 0 {
			delete(h.topics, t)
		}
	}
}
