package provenance

import (
	"context"
	"errors"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// Impact lists the jobs that a file affects: those that used it, those that used their results, and so on.
type Impact struct {
	Entity    string
	Retracted *Retraction
	// Same are up to 100 other files with the same content. SameMore means that there may be more. Of their users,
	// only scripts are included.
	Same     []Node
	SameMore bool
	// Jobs are those that the caller may read, the nearest first. Only operators see their owners.
	Jobs []AffectedJob
	// JobCount and ResultCount are for the Jobs of this page.
	JobCount, ResultCount int
	Truncated             bool
	Next                  string
}

// AffectedJob is a job that used a file, directly or through the results of other jobs.
type AffectedJob struct {
	JobInfo
	Steps   int      // number of jobs from the file to this one: 1 if it used the file itself
	Results []string // qualified names
	// IsUncertain: each way from the file to this job has a file that a script only may have read, or a copy.
	IsUncertain bool
}

// Impact returns the jobs that a file, or the results of a job, affect.
func (s *Service) Impact(ctx context.Context, p auth.Principal, entity, cursor string, limit int) (*Impact, error) {
	queryKey := newQueryKey("impact", entity)
	from, err := decodePosition(queryKey, cursor)
	if err != nil {
		return nil, err
	}
	impact := new(Impact)
	memory := newSearchMemory(ctx)
	defer memory.release()
	err = s.search(ctx, memory, func(v *state.View) error {
		start, err := s.findTarget(v, p, entity)
		if err != nil {
			return err
		}
		impact.Entity = start.qname().String()
		if start.kind == fileNode {
			if impact.Retracted, err = currentRetraction(v, start.name); err != nil {
				return err
			}
			if impact.Same, impact.SameMore, err = s.findCopies(v, p, start.name); err != nil {
				return err
			}
		}
		found := s.newTraversal(v, p, memory, traversalOptions{
			direction: Forth, depth: All, limit: limitOrMax(limit, MaxLineage), withFailed: true, from: from,
			onlyJobs: true, withCopies: true,
		})
		if err := found.run([]node{start.node}); err != nil {
			return err
		}
		impact.Truncated, impact.Next = found.hasMore, found.nextCursor(queryKey)
		return found.addAffectedJobs(v, start.node, impact)
	})
	if err != nil {
		return nil, err
	}
	return impact, nil
}

// findCopies returns other files with the content of a file, and whether there may be more.
func (s *Service) findCopies(v *state.View, p auth.Principal, local string) ([]Node, bool, error) {
	f, err := s.findFile(v, p, local)
	if err != nil || f.info.SHA256 == "" {
		return nil, false, err
	}
	same, more, err := s.newUseFinder(v, p, nil).allWithContent(f.info.SHA256, local)
	if err != nil {
		return nil, false, err
	}
	nodes := make([]Node, len(same))
	for i, o := range same {
		if o.info.Retracted, err = currentRetraction(v, o.local); err != nil {
			return nil, false, err
		}
		nodes[i] = Node{ID: node{fileNode, o.local}.qname().String(), Kind: KindFile, File: &o.info}
	}
	return nodes, more, nil
}

// addAffectedJobs adds the jobs of the requested page that the caller may read, except for the start node, and their
// results.
func (t *traversal) addAffectedJobs(v *state.View, start node, impact *Impact) error {
	isDoubtful := t.doubtfulEffects()
	for _, n := range t.order {
		if n.kind != jobNode || n == start || !t.isOnPage(n) {
			continue
		}

		j := t.jobs[n.name]
		if !j.isVisible {
			continue
		}
		names, err := resultIDs(v, n.name)
		if err != nil {
			return err
		}
		impact.JobCount++
		impact.ResultCount += len(names)

		a := AffectedJob{JobInfo: *t.service.newJobInfo(t.caller, j.job), Steps: (j.depth + 1) / 2, Results: names}
		a.IsUncertain = isDoubtful[n]
		if !t.service.readsAll(t.caller) {
			a.Owner = ""
		}
		impact.Jobs = append(impact.Jobs, a)
	}
	return nil
}

// resultIDs returns the qualified names of the results of a job.
func resultIDs(v *state.View, job string) ([]string, error) {
	results, err := v.Results(job)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	outputs := results.Recorded()
	names := make([]string, len(outputs))
	for i, o := range outputs {
		names[i] = prov.ResultID(job, o.Id).String()
	}
	return names, nil
}
