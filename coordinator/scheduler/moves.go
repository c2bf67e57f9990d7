package scheduler

import (
	"errors"
	"sync"
	"time"

	"consort/coordinator/scheduler/queue"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

const (
	// planPause is the shortest time between two plans of moves.
	planPause = 100 * time.Millisecond
	// planTime is the time between two plans while time alone can change the result.
	planTime = time.Second
)

// moves is the scheduler's part in moving jobs between sites. Package queue chooses them.
type moves struct {
	nextPlan time.Time // at the earliest

	mu      sync.RWMutex                  // not Scheduler.mu, because polls must not wait for a round
	recalls map[siteapi.AttemptRef]string // see queue.Queue.Recalls
}

// ShouldMove reports whether the site of an attempt should return it, because another site can start the job.
func (s *Scheduler) ShouldMove(ref siteapi.AttemptRef) bool {
	s.moves.mu.RLock()
	defer s.moves.mu.RUnlock()
	return s.moves.recalls[ref] != ""
}

// setRecalls replaces the recalls, and wakes the polls of the sites that have new ones.
func (s *Scheduler) setRecalls(recalls map[siteapi.AttemptRef]string) {
	s.moves.mu.Lock()
	before := s.moves.recalls
	s.moves.recalls = recalls
	s.moves.mu.Unlock()

	var events []watch.Event
	for ref, site := range recalls {
		if before[ref] == "" {
			events = append(events, watch.Event{Site: site})
		}
	}
	s.cfg.Hub.Publish(events)
}

// planMoves recalls waiting jobs for the sites that still have room. It uses at most a tenth of the time, and returns
// when it is due again. The caller holds mu.
func (s *Scheduler) planMoves() (wait time.Duration) {
	defer func() { s.setRecalls(s.queue.Recalls()) }() // Match begins moves, too
	began := time.Now()
	if began.Before(s.moves.nextPlan) {
		return s.moves.nextPlan.Sub(began)
	}

	isPending := false
	s.queue.AllowMoves(moveSource{s})
	if s.queue.MayMove() {
		s.refused.sites = nil
		isPending = s.queue.PlanMoves(s.cfg.Now())
		s.moves.nextPlan = began.Add(max(planPause, 10*time.Since(began)))
	}

	if isPending || s.queue.HasMoves() {
		return planTime
	}
	return 0
}

// noteMoved tells the queue if a job has just been returned for a move. It returns when the job's last attempt has
// ended, or 0. The caller holds mu.
func (s *Scheduler) noteMoved(v *state.View, j *state.ActiveJob, now time.Time) (endedUs int64) {
	if j == nil || j.Epoch == 0 {
		return 0
	}
	last, err := v.Attempt(j.ID, j.Epoch)
	if err != nil { // the job is placed like any other
		return 0
	}
	if at := time.UnixMicro(last.ClosedUs); last.Moved && now.Sub(at) < queue.TakeWithin {
		s.queue.Moved(j.ID, last.Site, at)
	}
	return last.ClosedUs
}

// moveSource is the queue.MoveSource of a scheduler whose mu is held.
type moveSource struct{ *Scheduler }

func (s moveSource) IsOffering(site string) bool {
	known := s.sites[site]
	return known != nil && s.cfg.Presence.IsOffering(site, known.offer)
}

func (s moveSource) Movable(ref siteapi.AttemptRef) (found *queue.Movable) {
	j := s.cfg.State.Active(ref.Job)
	if j == nil || j.Phase != uws.Queued || !j.AttemptOpen || j.Epoch != ref.Epoch || s.whyStopped(j.Owner) != "" {
		return nil
	}

	err := s.cfg.State.View(func(v *state.View) error {
		read, err := s.readJob(v, j)
		if err != nil || len(read.where.Unsent) > 0 { // only its site has these inputs
			return err
		}
		returns, err := v.ReturnsBefore(j.ID, j.Epoch)
		if err != nil {
			return err
		}
		found = &queue.Movable{Job: read.Job, Moves: returns.Moves, Bytes: read.bytes}
		return nil
	})
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		s.cfg.Logger.Error("cannot read a job that waits at its site", "job", ref.Job, "error", err)
	}
	return found
}
