package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// establishPause is the pause before establish is called again after an error.
const establishPause = time.Second

// leadership is one term of this node as the leader. It begins when LeaderStarted is applied.
type leadership struct {
	term    uint64
	clock   *clock
	ctx     context.Context // ends with the term
	working atomic.Bool     // establish has succeeded
}

type termKey struct{}

// bind returns a context whose commands and reads succeed only in this term. What a leader decided from its memory must
// not be forwarded to the next one: that may have decided the opposite.
func (l *leadership) bind(ctx context.Context) context.Context {
	return context.WithValue(ctx, termKey{}, l)
}

// boundTerm returns the term to which a context is bound, or nil.
func boundTerm(ctx context.Context) *leadership {
	l, _ := ctx.Value(termKey{}).(*leadership)
	return l
}

// stillLeads reports whether the term continues, as far as this node knows.
func (r *Replica) stillLeads(l *leadership) bool {
	return l.ctx.Err() == nil && r.raft.State() == raft.Leader && r.raft.CurrentTerm() == l.term
}

// OnLeadership sets the functions that start and stop the work of the leader. It is called once.
//
// When this node has become the leader and LeaderStarted is applied, the replica calls establish in a goroutine of its
// own. establish must return soon, and what it starts must end with its context. When the leadership ends, the replica
// calls revoke, if establish had succeeded. The next establish begins only after revoke has returned. The context is
// bound to the term, as that of AtLeader.
func (r *Replica) OnLeadership(establish func(ctx context.Context, term uint64) error, revoke func()) {
	r.setHooksOnce.Do(func() {
		r.establish, r.revoke = establish, revoke
		close(r.hooksSet)
	})
}

// Now returns the cluster's time, which strictly increases by microseconds. It returns false if this node is not the
// leader: only the leader has that time.
func (r *Replica) Now() (time.Time, bool) {
	l := r.leadership.Load()
	if l == nil {
		return time.Time{}, false
	}
	return l.clock.now(), true
}

// watchLeader wakes callers that wait for a leader when the leader changes.
func (r *Replica) watchLeader() {
	changes := make(chan raft.Observation, 1) // if it is full, a change is reported already
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.raft.RegisterObserver(observer)
	defer r.raft.DeregisterObserver(observer)
	for {
		r.knownLeader.get(r)
		r.leaderChanged.send() // also at first: Raft may have found the leader before it had the observer
		select {
		case <-changes:
		case <-r.ctx.Done():
			return
		}
	}
}

// watchTerms starts a term when this node becomes the leader, and ends it when the leadership is lost. Raft reports
// both on notify.
func (r *Replica) watchTerms(notify <-chan bool) {
	endTerm := func() {}
	defer func() { endTerm() }()
	latest := make(chan bool, 1)
	r.wg.Go(func() { r.keepLatest(notify, latest) })
	for {
		select {
		case isLeader := <-latest:
			endTerm()
			endTerm = func() {}
			if isLeader {
				endTerm = r.startTerm()
			}
		case <-r.ctx.Done():
			return
		}
	}
}

// keepLatest receives from notify at once, because Raft waits for that. latest has the newest value.
func (r *Replica) keepLatest(notify <-chan bool, latest chan bool) {
	for {
		select {
		case isLeader := <-notify:
			select {
			case <-latest:
			default:
			}
			latest <- isLeader
		case <-r.ctx.Done():
			return
		}
	}
}

// startTerm runs a term in a goroutine. end ends the term and waits until the leader's work has stopped.
func (r *Replica) startTerm() (end func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	var wg sync.WaitGroup
	wg.Go(func() { r.runTerm(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// runTerm makes this node accept commands and reads as the leader, and runs the leader's work, until ctx ends.
func (r *Replica) runTerm(ctx context.Context) {
	l, err := r.proposeLeaderStarted(ctx)
	if err != nil {
		if ctx.Err() == nil {
			r.cfg.Logger.Warn("this node was elected leader, but lost that role before it could accept any change", "error", err)
		}
		return
	}

	r.leadership.Store(l)
	r.leaderChanged.send()
	defer func() {
		r.leadership.Store(nil)
		r.leaderChanged.send()
	}()
	r.cfg.Logger.Info("this node leads", "term", l.term)

	select {
	case <-r.hooksSet:
	case <-ctx.Done():
		return
	}
	if r.establishUntilDone(l.bind(ctx), l.term) {
		l.working.Store(true)
		r.leaderChanged.send()
		<-ctx.Done()
		r.leadership.Store(nil) // first refuse commands and reads, then stop the leader's work
		r.revoke()
	}
}

// proposeLeaderStarted waits until the first command of the term is applied. Then all entries of earlier terms are
// applied too.
func (r *Replica) proposeLeaderStarted(ctx context.Context) (*leadership, error) {
	term := r.raft.CurrentTerm()
	r.warnOfClockBehind()
	for {
		data := r.cfg.LeaderStarted(term, newClock(r.cfg.WallClock, r.cfg.LastTime()).now())
		r.appending <- struct{}{} // no command of an earlier term may follow
		future := r.raft.ApplyLog(raft.Log{Data: data}, r.cfg.Timeout)
		<-r.appending
		err := r.callRaft(ctx, future.Error)
		if err == raft.ErrEnqueueTimeout {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("propose the start of term %d: %w", term, err)
		}
		if _, no := future.Response().(notApplied); no {
			return nil, fmt.Errorf("start of term %d: %w", term, r.Err())
		}
		break
	}
	if now := r.raft.CurrentTerm(); now != term {
		return nil, fmt.Errorf("term %d has ended; the current term is %d", term, now)
	}
	// The state's last time is now that of the log.
	return &leadership{term: term, ctx: ctx, clock: newClock(r.cfg.WallClock, r.cfg.LastTime())}, nil
}

// warnOfClockBehind logs if the last command has a time in the future. The node leads nevertheless: otherwise one
// leader with a clock that is ahead could stop the cluster for as long.
func (r *Replica) warnOfClockBehind() {
	last := r.cfg.LastTime()
	if ahead := last.Sub(r.cfg.WallClock()); !last.IsZero() && ahead > time.Minute {
		r.cfg.Logger.Warn("the last change has a time in the future: this node's clock is behind, or an earlier leader's "+
			"was ahead; check NTP; the cluster's time advances at half speed until the clock has caught up",
			"ahead", ahead.Round(time.Second))
	}
}

// establishUntilDone calls establish until it succeeds. It returns false if the term ends before.
func (r *Replica) establishUntilDone(ctx context.Context, term uint64) bool {
	for {
		err := r.establish(ctx, term)
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		r.cfg.Logger.Error("cannot start this node's work as the leader; will try again", "term", term, "error", err)
		select {
		case <-time.After(establishPause):
		case <-ctx.Done():
			return false
		}
	}
}

// clock is the cluster's time during one term. It never goes back. While it is ahead of the wall clock, it runs at half
// speed until the wall clock has caught up.
type clock struct {
	wall func() time.Time

	mu   sync.Mutex
	last int64     // the time returned last, in microseconds
	read time.Time // when it was returned, by the monotonic clock
}

func newClock(wall func() time.Time, lastTime time.Time) *clock {
	c := &clock{wall: wall, read: time.Now()}
	if !lastTime.IsZero() {
		c.last = lastTime.UnixMicro()
	}
	return c
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	read := time.Now()
	slow := c.last + read.Sub(c.read).Microseconds()/2
	c.last, c.read = max(c.wall().UnixMicro(), slow, c.last+1), read
	return time.UnixMicro(c.last).UTC()
}
