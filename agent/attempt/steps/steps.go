// Package steps has the work of an attempt that needs no journal: it admits a job, prepares it, and judges its result.
// It chooses the workspace and the launch, and is the only package that knows their kinds. Package attempt adds the
// stages around these steps, and package trial runs them straight through.
package steps

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/launch/jobscript"
	"consort/agent/attempt/launch/wrapper"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/ownerdir"
	"consort/agent/attempt/workspace/project"
	"consort/agent/attempt/workspace/published"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

type Steps struct {
	*job.Job
	Inputs *inputs.Stager

	attempts workspace.Attempts
	turn     *launch.Turn
	chosen   atomic.Pointer[kinds]
}

type kinds struct {
	traits
	workspace workspace.Workspace
	launch    launch.Launch
}

type traits struct{ isScript, isInPlace, isJobScript bool }

// New returns the steps of a job. Only scripts need attempts, so a trial job has none.
func New(j *job.Job, turn *launch.Turn, attempts workspace.Attempts) *Steps {
	s := &Steps{Job: j, Inputs: &inputs.Stager{Job: j}, turn: turn, attempts: attempts}
	s.chosen.Store(s.newKinds(traits{})) // these have nothing to do before the definition is known
	return s
}

func (s *Steps) newKinds(t traits) *kinds {
	k := &kinds{t, published.New(s.Inputs), &wrapper.Launch{Job: s.Job, Turn: s.turn}}
	if t.isInPlace {
		k.workspace = ownerdir.New(s.Inputs, s.attempts)
	} else if t.isScript {
		k.workspace = project.New(s.Inputs, s.attempts)
	}
	if t.isJobScript {
		k.launch = &jobscript.Launch{Job: s.Job, Turn: s.turn}
	}
	return k
}

// Load returns the definition, and chooses workspace and launch by it. A job's definition never changes, so only the
// first call can replace the kinds that New or Resume has set.
func (s *Steps) Load(ctx context.Context) (*definition.Bundle, error) {
	b, err := s.Definition(ctx)
	if err != nil {
		return nil, err
	}
	d := b.Definition
	t := traits{isScript: d.Script != nil, isInPlace: d.OwnSite().InPlace != nil, isJobScript: d.IsLeftToSlurm()}
	if k := s.chosen.Load(); k.traits != t {
		s.chosen.CompareAndSwap(k, s.newKinds(t))
	}
	return b, nil
}

// Resume chooses by what an earlier process has prepared, because a job must be able to end while its definition cannot be
// fetched. The record of an older agent may not show the kinds; then Load corrects the choice.
func (s *Steps) Resume(p workspace.Prepared, plan launch.Plan) {
	s.chosen.Store(s.newKinds(traits{isScript: p.Nest != "", isInPlace: p.Start != nil, isJobScript: plan.Slurm != nil}))
}

func (s *Steps) Workspace() workspace.Workspace { return s.chosen.Load().workspace }
func (s *Steps) Launch() launch.Launch          { return s.chosen.Load().launch }

// Close releases the job's open files, its room, and its claims on the cache.
func (s *Steps) Close() {
	s.Workspace().Close()
	s.Inputs.Release()
	s.Room.Remove()
}

// Prepared is a job that can be submitted.
type Prepared struct {
	Workspace workspace.Prepared
	Plan      launch.Plan
	Facts     siteapi.Facts // only those of the preparation
}

// Prepare writes everything that the job needs to the attempt's directory. It can be repeated. It calls admitted
// as soon as the site's policy has said where the job will wait.
func (s *Steps) Prepare(ctx context.Context, admitted func(where batch.Placement, isBound bool)) (p Prepared, err error) {
	defer func() {
		if err != nil {
			s.Inputs.Release()
		}
	}()

	b, err := s.Load(ctx)
	if err != nil {
		return p, err
	}
	s.Launch().Announce()
	site, err := s.admit(ctx, b.Definition)
	if err != nil {
		return p, err
	}
	admitted(site.Placement, b.Definition.OwnSite().Name != "")

	ready, err := s.Workspace().Prepare(ctx, b, site)
	if err != nil {
		return p, err
	}
	if p.Plan, err = s.Launch().Prepare(ctx, ready); err != nil {
		return p, err
	}
	if p.Workspace, err = s.Workspace().EndPreparation(ctx, ready); err != nil {
		return p, err
	}

	if p.Workspace.PlacedBytes, err = s.Inputs.End(); err != nil {
		return p, err
	}
	p.Facts = ready.Facts
	p.Facts.Staged = time.Now().UTC()
	return p, nil
}

// CheckResult returns the outputs of an ended job, or why it has failed: by how it ended, and then by its outputs.
func (s *Steps) CheckResult(ctx context.Context, p launch.Plan, e *workspace.Ended) (_ []job.Output, err error) {
	s.Workspace().Observe(ctx, e)
	defer func() { err = s.blameDisk(e, launch.ExcuseLane(e, err)) }()

	b, err := s.Load(ctx)
	if err != nil {
		return nil, err
	}
	changed := e.CheckUnchanged(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	result := e.CheckPackages(s.Judge(ctx, b, p, e))
	failure, _ := errors.AsType[*job.Failure](result)
	mayBeUsed := result == nil || failure != nil && failure.Class == definition.ClassStopped
	if changed != nil && mayBeUsed {
		return nil, changed
	}
	if result != nil {
		if changed != nil {
			e.Notes.Add("%v", changed)
		}
		return nil, result
	}

	found, err := s.Workspace().Collect(ctx, b, e)
	if err != nil {
		return nil, err
	}
	return found.Files, e.CheckOutputs(b.Definition, found)
}

// Judge returns the Failure that follows from the end of the job, or nil.
func (s *Steps) Judge(ctx context.Context, b *definition.Bundle, p launch.Plan, e *workspace.Ended) error {
	return s.Launch().Judge(b, p, e, func() error {
		if b.Definition.Checkpoint == nil || e.EndedByAgent != nil {
			return nil
		}
		return s.Checkpointer().EndOfPart(ctx, b, e)
	})
}

// Collect returns the outputs that exist, however the job has ended.
func (s *Steps) Collect(ctx context.Context, e *workspace.Ended) (workspace.Collected, error) {
	b, err := s.Load(ctx)
	if err != nil {
		return workspace.Collected{}, err
	}
	return s.Workspace().Collect(ctx, b, e)
}

// Checkpointer returns the workspace of a job with checkpoints.
func (s *Steps) Checkpointer() workspace.Checkpointer {
	if parts, ok := s.Workspace().(workspace.Checkpointer); ok {
		return parts
	}
	return published.New(s.Inputs) // the record is damaged; no definition asks for checkpoints in place
}
