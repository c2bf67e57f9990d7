package provenance

import (
	"context"
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/userapi"
)

// Footprint sums what a job, or the job that made a file, has used. Unless alone is set, it adds all jobs from which
// that came, each once. Errors are ErrNotFound and *InvalidError.
func (s *Service) Footprint(ctx context.Context, p auth.Principal, id string, alone bool) (*userapi.Footprint, error) {
	var footprint *userapi.Footprint
	memory := newSearchMemory(ctx)
	defer memory.release()
	err := s.search(ctx, memory, func(v *state.View) error {
		start, err := s.findTarget(v, p, id)
		if err != nil {
			return err
		}
		options := traversalOptions{direction: Back, depth: All, limit: maxVisitedJobs, withFailed: true, onlyJobs: true}
		if alone {
			options.limit = 1
		}
		t := s.newTraversal(v, p, memory, options)
		if err := t.follow([]node{start.node}); err != nil {
			return err
		}
		if footprint, err = t.footprint(); err == nil && t.hasMore && !alone {
			footprint.Notes = append(footprint.Notes, "There are too many upstream jobs. The oldest ones are left out.")
		}
		return err
	})
	return footprint, err
}

// footprint sums the use of the jobs that were found.
func (t *traversal) footprint() (*userapi.Footprint, error) {
	var sum usage.Footprint
	var hidden, imported, running int
	for _, n := range t.order {
		if n.kind != jobNode {
			continue
		}
		seen := t.jobs[n.name]
		switch {
		case !seen.isVisible || seen.job.Deleted:
			hidden++
			continue
		case seen.job.Former != nil && !seen.job.Former.Adopted:
			imported++
		case seen.job.EndedUs == 0 || seen.job.AttemptOpen:
			running++
		}
		attempts, err := t.view.Attempts(seen.job.Id)
		if err != nil {
			return nil, err
		}
		sum.Add(attempts)
	}

	view := sum.View()
	notes, err := usage.CountingNotes(t.view)
	note := func(jobs int, text string) {
		if jobs > 0 {
			notes = append(notes, fmt.Sprintf(text, jobs))
		}
	}
	note(hidden, "Jobs that are deleted, or that you may not read, are left out: %d.")
	note(imported, "Imported jobs are left out, because their usage is not known: %d.")
	note(running, "Jobs that have not finished: %d. Only their earlier attempts are counted.")
	view.Notes = notes
	return view, err
}
