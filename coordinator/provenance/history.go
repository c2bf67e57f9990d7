package provenance

import (
	"context"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/meter"
)

// maxHistory is the greatest number of jobs in a History.
const maxHistory = 50_000

// History has the jobs that a job depends on, as far as they belong to its owner.
type History struct {
	Jobs []string // the job itself, and then the nearest first
	Ends []string // the deleted jobs, and those of other owners, at which it ends; sorted
}

// OwnHistory returns the history of a job that p may read.
func (s *Service) OwnHistory(ctx context.Context, p auth.Principal, id string) (*History, error) {
	var history *History
	memory := newSearchMemory(ctx)
	defer memory.release()
	err := s.search(ctx, memory, func(v *state.View) error {
		j, err := s.readableJob(v, p, id)
		if err != nil {
			return err
		}

		t := s.newTraversal(v, p, memory, traversalOptions{
			direction: Back, depth: All, limit: maxHistory, withFailed: true, onlyJobs: true, ownedBy: &j.Owner,
		})
		if err := t.run([]node{{jobNode, id}}); err != nil {
			return err
		}
		if t.hasMore {
			return meter.Limitf("the history of job %s has more than %d jobs or %d relations, which is the limit",
				id, maxHistory, maxEdges)
		}
		history = t.history()
		return nil
	})
	return history, err
}

func (t *traversal) history() *History {
	h := new(History)
	for _, n := range t.order {
		if n.kind == jobNode {
			h.Jobs = append(h.Jobs, n.name)
		}
	}

	for id, j := range t.jobs {
		if j == nil {
			h.Ends = append(h.Ends, id)
		}
	}
	slices.Sort(h.Ends)
	return h
}

// ProjectFiles calls visit with the files of a script's project that the job's provenance shows to p.
func (s *Service) ProjectFiles(ctx context.Context, p auth.Principal, j *jobs.Job, visit func(*Project) error) error {
	memory := newSearchMemory(ctx)
	defer memory.release()
	project, err := s.viewProject(ctx, p, j, memory, false)
	if err != nil {
		return err
	}
	return visit(project)
}
