package slurm

import (
	"context"
	"strings"
	"sync"

	"consort/agent/batch"
)

// failures remembers which failed jobs Slurm was about to preempt. In a partition with a grace time, Slurm first sends
// TERM only to the steps of a job. If the job ends because of that, its state is FAILED, not PREEMPTED.
type failures struct {
	mu        sync.Mutex
	preempted map[batch.Ref]bool // has all failed jobs of the last answer of squeue
}

// markPreempted corrects the cause of the failed jobs in a list. It needs a command of its own, because the option
// --format has no field for the time of a preemption. That command runs only if a job has failed since the last call.
func (s *System) markPreempted(ctx context.Context, list []batch.Status) error {
	s.failures.mu.Lock()
	defer s.failures.mu.Unlock()
	query := sync.OnceValues(func() (string, error) {
		return s.squeue(ctx, "--states=FAILED", "--Format=JobArrayID:|,PreemptTime:")
	})

	now := map[batch.Ref]bool{}
	for i, job := range list {
		if job.Cause != batch.Exited || job.Reason == "" { // a job that has succeeded has no reason
			continue
		}
		isPreempted, isKnown := s.failures.preempted[job.Ref]
		if !isKnown {
			out, err := query()
			if err != nil {
				return err
			}
			isPreempted = hasPreemptTime(out, job.ID)
		}
		if now[job.Ref] = isPreempted; isPreempted {
			list[i].Cause, list[i].Reason = batch.Preempted, "it ended during the grace period of a preemption"
		}
	}
	s.failures.preempted = now
	return nil
}

// hasPreemptTime reports whether lines of the form "id|time" have a time for a job.
func hasPreemptTime(out, id string) bool {
	_, rest, _ := strings.Cut("\n"+out, "\n"+id+"|")
	text, _, _ := strings.Cut(rest, "\n")
	return !parseTime(text).IsZero()
}
