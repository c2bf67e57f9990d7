package jobs

import (
	"errors"
	"slices"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

const (
	maxLastRuns  = 20
	maxRuns      = 300 // that the medians are made from
	runStatsLife = 30 * time.Second
)

// Run is a run of a code that has ended.
type Run struct {
	Completed bool
	Seconds   float64 // from its first start to its end; 0 if it never started
}

// ownedRun is a run with the owner of its job.
type ownedRun struct {
	Run
	owner string
	asked siteapi.Resources
	waits []siteWait // of its attempts
}

// RunStats describes the recent runs of a code. Jobs that their users aborted do not count.
type RunStats struct {
	Last []Run // those that the caller may know; at most 20, the newest job first
	// MedianWait is the usual time from the queue to the start, and MedianRun that from the start to the end of completed
	// jobs. They come from at most 300 jobs of all users, and are nil if no job is known.
	MedianWait, MedianRun *time.Duration
}

// runStats keeps the statistics of each definition for a short time.
type runStats struct {
	mu           sync.Mutex
	byDefinition map[string]*cachedRuns
}

// cachedRuns is locked while its statistics are read, so that callers at the same time share one read.
type cachedRuns struct {
	mu     sync.Mutex
	stats  RunStats   // without Last
	runs   []ownedRun // of all users, the newest job first
	readAt time.Time
}

// get returns the entry of a definition. It removes entries that are too old.
func (s *runStats) get(definition string, now time.Time) *cachedRuns {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.byDefinition[definition]
	if c != nil {
		return c
	}
	for name, other := range s.byDefinition {
		if other.mu.TryLock() {
			if now.Sub(other.readAt) > runStatsLife {
				delete(s.byDefinition, name)
			}
			other.mu.Unlock()
		}
	}
	if s.byDefinition == nil {
		s.byDefinition = map[string]*cachedRuns{}
	}
	c = new(cachedRuns)
	s.byDefinition[definition] = c
	return c
}

// RunStats returns statistics of the recent runs of a definition for p. They can be 30 seconds old.
func (s *Service) RunStats(p auth.Principal, definition string) RunStats {
	stats, all := s.runsOfAll(definition)
	readsAll := s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster) == nil
	findsOwn := !s.cfg.Guard.IsGuest(p)
	for _, run := range all {
		if len(stats.Last) < maxLastRuns && (readsAll || findsOwn && run.owner == p.Owner()) {
			stats.Last = append(stats.Last, run.Run)
		}
	}
	return stats
}

// runsOfAll returns the statistics without Last, and the runs of all users. Callers must not change them.
func (s *Service) runsOfAll(definition string) (RunStats, []ownedRun) {
	now := s.cfg.WallClock()
	c := s.runs.get(definition, now)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.readAt.IsZero() && now.Sub(c.readAt) < runStatsLife {
		return c.stats, c.runs
	}

	var jobs []*state.Job
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if jobs, err = recentRuns(v, definition); err != nil {
			return err
		}
		c.stats, c.runs = statsOf(jobs)
		return addWaits(v, jobs, c.runs)
	})
	if err != nil { // the page is useful without the statistics
		s.cfg.Logger.Warn("cannot read the recent runs", "definition", definition, "error", err)
	}
	c.readAt = now
	return c.stats, c.runs
}

// recentRuns returns the newest jobs of a definition that completed or failed.
func recentRuns(v *state.View, definition string) ([]*state.Job, error) {
	page, _, err := v.SearchJobs(state.ByRun, []string{definition}, nil, maxRuns)
	if err != nil {
		return nil, err
	}
	var found []*state.Job
	for _, f := range page {
		j, err := v.Job(f.Job)
		if errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		found = append(found, j)
	}
	return found, nil
}

func statsOf(jobs []*state.Job) (stats RunStats, all []ownedRun) {
	var waits, runs []time.Duration
	for _, j := range jobs {
		run := ownedRun{Run: Run{Completed: state.HasCompleted(j)}, owner: j.Owner}
		if j.StartedUs > 0 {
			took := time.Duration(j.EndedUs-j.StartedUs) * time.Microsecond
			run.Seconds = took.Seconds()
			if run.Completed {
				runs = append(runs, took)
			}
			if j.StartedUs >= j.QueuedUs { // not queued again for a retry
				waits = append(waits, time.Duration(j.StartedUs-j.QueuedUs)*time.Microsecond)
			}
		}
		all = append(all, run)
	}
	stats.MedianWait, stats.MedianRun = median(waits), median(runs)
	return stats, all
}

// median returns the middle value, nil if there is none.
func median(values []time.Duration) *time.Duration {
	if len(values) == 0 {
		return nil
	}
	slices.Sort(values)
	return &values[len(values)/2]
}
