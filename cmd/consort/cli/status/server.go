package status

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Facts are what the server knows. The zero value is a server that cannot be reached.
type Facts struct {
	Progress  map[string]State  // of the jobs and sweeps that were not delivered
	Problems  map[string]string // with the inputs of a job that are results of other jobs
	Retracted map[string]bool   // the entities, also withoutOwner, and their SHA-256
}

const (
	sourceChanged  = "the source of an input has changed"
	inputRetracted = "an input is retracted"
)

func (f Facts) hasRetractedContent(c history.Content) bool {
	return script.IsDistinctive(c.Size) && f.Retracted[c.SHA256]
}

// withoutOwner returns the end of the id of a project's file: its SHA-256 and its name.
func withoutOwner(entity, sha256 string) string {
	_, name, _ := strings.Cut(entity, sha256)
	return sha256 + name
}

func (f Facts) isRetracted(path, job, result string, c history.Content) bool {
	if job == "" {
		entity := prov.ProjectFileID("", c.SHA256, filepath.Base(path)).Local
		return f.hasRetractedContent(c) || f.Retracted[withoutOwner(entity, c.SHA256)]
	}
	collection, _, _ := strings.Cut(result, "/")
	return f.Retracted[prov.ResultID(job, result).String()] || f.Retracted[prov.ResultID(job, collection).String()]
}

// progressOf returns the state of a pending run, also without the server.
func (f Facts) progressOf(s *history.Step) State {
	if s.IsDelivered && f.Progress[s.ID] != gone && f.Progress[s.ID] != Running {
		return Failed
	}
	return cmp.Or(f.Progress[s.ID], NotDownloaded)
}

// Ask collects the facts. After an error, the project has those that were found.
func (p *Project) Ask(ctx context.Context, c *userapi.Client) error {
	facts := Facts{map[string]State{}, map[string]string{}, map[string]bool{}}
	p.facts = facts
	if len(p.tasks) == 0 {
		return nil
	}
	server, err := askVersion(ctx, c)
	if err != nil {
		return err
	}

	var hasOwn, hasOthersPending bool
	for _, t := range p.tasks {
		for _, s := range append([]*history.Step{t.done}, t.pending...) {
			if s == nil {
				continue
			}
			hasOwn = hasOwn || s.Federation == server.ClusterID

			switch {
			case s.Federation != server.ClusterID:
				hasOthersPending = hasOthersPending || !s.IsDelivered
			case s != t.done:
				facts.Progress[s.ID], err = p.askProgress(ctx, c, s)
			case s.Sweep == "" && (s.Kind == history.Download || len(s.References) > 0):
				facts.Problems[s.ID], err = askProblem(ctx, c, s.ID)
			}
			if err != nil && !userapi.IsNotFound(err) {
				return err
			}
		}
	}
	if hasOthersPending || !hasOwn { // old trials with "consort dev" are no reason for a warning
		p.warnf("Some jobs were not submitted to %s but to another federation, so their phases and retractions "+
			"were not checked.", c.Server())
	}
	if err := askRetractions(ctx, c, facts.Retracted); err != nil || len(facts.Retracted) == 0 {
		return err
	}
	return p.askReused(ctx, c, facts.Retracted)
}

// askReused adds the outputs of the jobs that have reused retracted outputs.
func (p *Project) askReused(ctx context.Context, c *userapi.Client, retracted map[string]bool) error {
	isReuse := func(o history.Option) bool { return o.Name == "reuse" }
	for _, t := range p.tasks {
		if t.done == nil || t.done.Sweep != "" || !slices.ContainsFunc(t.done.Options, isReuse) {
			continue
		}
		job, err := c.Job(ctx, t.done.ID)
		if err != nil && !userapi.IsNotFound(err) {
			return err
		}
		if err == nil && retracted[prov.ResultID(job.ReusedFrom, script.FilesResult).String()] {
			retracted[prov.ResultID(job.ID, script.FilesResult).String()] = true
		}
	}
	return nil
}

// askVersion does not wait long for a server behind a dead network.
func askVersion(ctx context.Context, c *userapi.Client) (*userapi.Version, error) {
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	server, err := c.Version(soon)
	if err != nil && soon.Err() != nil {
		return nil, &userapi.Unreachable{Server: c.Server(), Err: errors.New("no response within 10 seconds")}
	}
	return server, err
}

// askProgress also narrows the inputs of a job that has completed.
func (p *Project) askProgress(ctx context.Context, c *userapi.Client, s *history.Step) (State, error) {
	if s.Sweep != "" {
		sweep, err := c.Sweep(ctx, s.ID)
		if err != nil {
			return afterError(err)
		}
		return stateOf(sweep.Phase), nil
	}

	job, err := c.Job(ctx, s.ID)
	if err != nil {
		return afterError(err)
	}
	switch uws.Phase(job.Phase) {
	case uws.Held:
		p.warnf("Job %s is held. Continue it with: consort job run %[1]s", s.ID)
	case uws.Completed:
		p.record.LoadInputs(s).Observe(job)
		s.Inputs.Narrow()
	default:
	}
	return stateOf(job.Phase), nil
}

func afterError(err error) (State, error) {
	if userapi.IsNotFound(err) {
		return gone, nil
	}
	return NotDownloaded, err
}

func stateOf(phase string) State {
	switch uws.Phase(phase) {
	case uws.Completed:
		return NotDownloaded
	case uws.Error:
		return Failed
	case uws.Aborted, uws.Archived:
		return gone
	default:
		return Running
	}
}

func askProblem(ctx context.Context, c *userapi.Client, id string) (string, error) {
	job, err := c.Job(ctx, id)
	switch {
	case err != nil:
		return "", err
	case slices.ContainsFunc(job.Inputs, func(in userapi.Input) bool { return in.Retracted != nil }):
		return inputRetracted, nil
	case job.Outdated:
		return sourceChanged, nil
	}
	return "", nil
}

func askRetractions(ctx context.Context, c *userapi.Client, retracted map[string]bool) error {
	const pageSize = 500
	for cursor := ""; ; {
		page, err := c.Retractions(ctx, cursor, pageSize)
		if err != nil {
			return err
		}
		for _, r := range page.Retractions {
			retracted[r.Entity] = true
			if r.SHA256 != "" {
				retracted[withoutOwner(r.Entity, r.SHA256)] = true
				retracted[r.SHA256] = true
			}
		}
		if page.Next == "" || page.Next == cursor {
			return nil
		}
		cursor = page.Next
	}
}
