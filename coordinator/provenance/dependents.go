package provenance

import (
	"context"
	"errors"

	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/state"
)

// Dependents are the jobs whose history has some other jobs: they have used or reused results of these, directly or not.
type Dependents struct {
	Jobs       []*state.Job // those that the caller may find, the nearest first
	Hidden     int          // number of the others
	Incomplete bool         // there may be more
}

// Dependents returns the jobs that depend on some jobs, without these. It skips ids that p may not read.
func (s *Service) Dependents(ctx context.Context, p auth.Principal, ids []string) (*Dependents, error) {
	var answer *Dependents
	memory := newSearchMemory(ctx)
	defer memory.release()
	err := s.search(ctx, memory, func(v *state.View) error {
		t := s.newTraversal(v, p, memory, traversalOptions{direction: Forth, depth: All, withFailed: true, onlyJobs: true})
		isNamed := map[string]bool{}
		oldest := map[string]int64{} // creation of the oldest job that can be reused, by name@version
		var starts []node
		for _, id := range ids {
			if err := ctx.Err(); err != nil {
				return err
			}
			j, err := s.readableJob(v, p, id)
			if errors.Is(err, ErrNotFound) {
				continue
			}
			if err != nil {
				return err
			}
			isNamed[id] = true
			version := j.Definition + "@" + j.DefinitionVersion
			if since, isKnown := oldest[version]; len(j.Request) > 0 && (!isKnown || j.CreatedUs < since) {
				oldest[version] = j.CreatedUs
			}

			isUsed, err := t.hasUsedResults(id)
			if err != nil {
				return err
			}
			if isUsed {
				starts = append(starts, node{jobNode, id})
			}
		}

		for version, since := range oldest {
			reusers, err := t.findReusers(version, since, isNamed)
			if err != nil {
				return err
			}
			starts = append(starts, reusers...)
		}
		t.options.limit = len(starts) + MaxLineage
		if err := t.run(starts); err != nil {
			return err
		}
		answer = t.dependents(isNamed)
		return nil
	})
	return answer, err
}

// hasUsedResults reports whether a traversal forth may find other jobs. Most rows of a large sweep need none.
func (t *traversal) hasUsedResults(job string) (bool, error) {
	used, err := t.view.UsedResults(job, 1)
	if err != nil || len(used) > 0 {
		return true, err
	}
	byScripts, err := t.scripts.links.UsesOf(job)
	if content.IsUnreadable(err) {
		t.scripts.damage = err
		err = nil
	}
	return len(byScripts) > 0, err
}

// findReusers returns the jobs that have reused the results of some jobs of one name@version. No index has them, so it
// reads the jobs of that version that were created since the oldest of these, up to a limit.
func (t *traversal) findReusers(version string, sinceUs int64, isSource map[string]bool) (reusers []node, _ error) {
	var cursor []byte
	for read := 0; read < maxVisitedJobs; read += readAtOnce {
		page, next, err := t.view.SearchJobs(state.ByDefinition, []string{version}, cursor, readAtOnce)
		if err != nil {
			return nil, err
		}
		for _, found := range page {
			if found.CreatedUs < sinceUs {
				return reusers, nil
			}
			if isSource[found.Job] {
				continue
			}
			j, err := t.view.JobOrDeleted(found.Job)
			if err != nil {
				return nil, err
			}
			if isSource[j.ReusedFrom] {
				reusers = append(reusers, node{jobNode, j.Id})
			}
		}
		if cursor = next; next == nil {
			return reusers, nil
		}
	}
	t.hasMore = true
	return reusers, nil
}

func (t *traversal) dependents(except map[string]bool) *Dependents {
	d := &Dependents{Incomplete: t.hasMore}
	for _, n := range t.order {
		if n.kind != jobNode || except[n.name] {
			continue
		}
		switch j := t.jobs[n.name].job; {
		case j.Deleted:
		case t.service.mayFind(t.caller, j):
			d.Jobs = append(d.Jobs, j)
		default:
			d.Hidden++
		}
	}
	return d
}
