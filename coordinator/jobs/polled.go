package jobs

import (
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

const (
	maxPolledJobs = 2048
	maxPolledSpec = 4 << 10 // bytes
)

// polledJobs keeps drafts and jobs that wait, as they were read. Most clients of UWS ask for their job again and again,
// and it has seldom changed meanwhile. A change replaces the job's state.ActiveJob, and so ends the use of its entry.
type polledJobs struct {
	mu   sync.RWMutex
	byID map[string]polledJob
}

type polledJob struct {
	active *state.ActiveJob
	job    *Job
}

func (c *polledJobs) get(active *state.ActiveJob) *Job {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if known := c.byID[active.ID]; known.active == active {
		return known.job
	}
	return nil
}

func (c *polledJobs) put(active *state.ActiveJob, j *Job) {
	if proto.Size(j.Spec) > maxPolledSpec {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil || len(c.byID) >= maxPolledJobs {
		c.byID = map[string]polledJob{}
	}
	c.byID[active.ID] = polledJob{active, j}
}

// getPolled is Get for callers that do not change the job.
func (s *Service) getPolled(ctx context.Context, p auth.Principal, list, id string) (*Job, error) {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	active := s.cfg.State.Active(id)
	if active == nil || active.AttemptOpen { // an attempt can change without its job
		return s.Get(ctx, p, list, id)
	}
	if j := s.polled.get(active); j != nil {
		return s.forReader(ctx, p, list, j)
	}
	j, err := s.readForAnybody(ctx, id)
	if err != nil {
		return nil, err
	}
	s.polled.put(active, j) // if j is newer than active, the entry is never used
	return s.forReader(ctx, p, list, j)
}
