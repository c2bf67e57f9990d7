package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/study"
)

// This file finds the jobs, sweeps and rows that the setting After names. afterconditions.go decides when they let a
// job start.

// minShortID is the least number of characters by which a dependency can name a job.
const minShortID = 8

func invalidAfter(format string, args ...any) error {
	return invalidInput(setting.AfterField, format, args...)
}

// ExactAfter returns values of the setting After with ids in place of names. A sweep stores these, because a name can
// mean something else when a row gets its job.
func (s *Service) ExactAfter(ctx context.Context, p auth.Principal, texts []string) ([]string, error) {
	after, err := s.findTargets(ctx, p, texts, false)
	if after == nil {
		return texts, err
	}
	return AfterTexts(after), nil
}

// AfterTexts returns dependencies as values of the setting After.
func AfterTexts(after *command.After) (texts []string) {
	for _, c := range after.GetAll() {
		var alternatives []string
		for _, d := range c.Any {
			text := d.Kind + ":" + d.Source
			if d.Row != "" {
				text += "_" + d.Row
			}
			alternatives = append(alternatives, text)
		}
		texts = append(texts, strings.Join(alternatives, setting.AfterOr))
	}
	return texts
}

// checkAfter returns the dependencies of a request, or nil.
func (s *Service) checkAfter(ctx context.Context, p auth.Principal, r Request) (*command.After, error) {
	after, err := s.findTargets(ctx, p, r.After, r.Row != "")
	if after == nil {
		return nil, err
	}

	for _, d := range after.Targets() {
		if err := s.findRow(d, r); err != nil {
			return nil, err
		}
	}
	if r.For == "" {
		return after, nil
	}
	return after, s.cfg.State.View(func(v *state.View) error {
		downstream, err := v.Downstream(r.For)
		if err == nil && closesCycle(downstream, after) {
			return invalidAfter(cycleOfDependencies)
		}
		return err
	})
}

const cycleOfDependencies = "the dependencies form a cycle: the job would wait for itself"

func closesCycle(downstream map[string]bool, after *command.After) bool {
	return slices.ContainsFunc(after.Targets(), func(d *command.Dependency) bool { return downstream[d.Source] })
}

// findTargets returns nil if there are no dependencies. isExact means that the texts are from ExactAfter.
func (s *Service) findTargets(ctx context.Context, p auth.Principal, texts []string, isExact bool) (*command.After, error) {
	if len(texts) == 0 {
		return nil, nil
	}
	if len(texts)+strings.Count(strings.Join(texts, ""), setting.AfterOr) > state.MaxDependencies {
		return nil, invalidAfter("a job can wait for at most %d jobs or sweeps; combine the jobs into one sweep", state.MaxDependencies)
	}
	if !isExact {
		if err := s.cfg.Log.WaitRead(ctx); err != nil {
			return nil, err
		}
	}

	after := new(command.After)
	err := s.cfg.State.View(func(v *state.View) error {
		for _, text := range texts {
			c := new(command.After_Condition)
			for _, asked := range setting.ParseAfter(text) {
				d, err := s.findTarget(v, p, asked.Target, isExact)
				if err != nil {
					return err
				}
				d.Kind = asked.Kind
				c.Any = append(c.Any, d)
			}
			if len(c.Any) > 0 {
				after.All = append(after.All, c)
			}
		}
		return nil
	})
	if err != nil || len(after.All) == 0 {
		return nil, err
	}
	return after, nil
}

func (s *Service) findTarget(v *state.View, p auth.Principal, target string, isExact bool) (*command.Dependency, error) {
	if isExact && ids.ValidJob(target) { // it may be deleted by now
		return &command.Dependency{Source: target}, nil
	}
	if !ids.ValidJob(target) {
		d, err := s.findSweepOrRow(v, p, strings.TrimPrefix(target, definition.SweepScheme))
		if d != nil || err != nil {
			return d, err
		}
	}

	var found []*state.Job
	if len(target) >= minShortID && len(target) <= ids.JobLen {
		all, err := v.JobsWithPrefix(target)
		if err != nil {
			return nil, err
		}
		right := auth.FindJob
		if ids.ValidJob(target) {
			right = auth.ReadJob
		}
		found = slices.DeleteFunc(all, func(j *state.Job) bool {
			return j.Deleted || s.cfg.Guard.Allow(p, right, auth.Job(j)) != nil
		})
	}
	switch len(found) {
	case 0:
		isFound := func(renewed auth.Principal) bool {
			_, err := s.findTarget(v, renewed, target, isExact)
			return err == nil
		}
		if lapse := s.cfg.Guard.Refuse(p, auth.ErrForbidden, isFound); auth.IsLapsed(lapse) {
			return nil, lapse
		}
		return nil, hidden(invalidAfter("there is no job or sweep %.100q that you may read; --after takes JOB, SWEEP, "+
			"SWEEP_ROW or none, and the prefixes afterok:, afterany:, afternotok:, after: and aftercorr:", target))
	case 1:
		return &command.Dependency{Source: found[0].Id}, nil
	}
	return nil, invalidAfter("the ids of %d jobs begin with %s; give more characters", len(found), target)
}

// findSweepOrRow reads SWEEP or SWEEP_ROW. Both names can contain "_", so the longest name of a sweep counts. It returns
// nil if p may read no such sweep.
func (s *Service) findSweepOrRow(v *state.View, p auth.Principal, target string) (*command.Dependency, error) {
	const longest = 500 // bytes of an owner, a sweep and a row
	if len(target) > longest {
		return nil, nil
	}

	for end := len(target); end > 0; end = strings.LastIndexByte(target[:end], '_') {
		sweep, err := FindSweep(v, p, target[:end])
		if ignoreNotFound(err) != nil {
			return nil, err
		}
		if rest := target[end:]; rest != "_" && s.mayReadSweep(p, sweep) {
			return &command.Dependency{Source: sweep.Id, Name: sweep.Name, Row: strings.TrimPrefix(rest, "_")}, nil
		}
	}
	return nil, nil
}

// findRow completes a dependency of a request on one row.
func (s *Service) findRow(d *command.Dependency, r Request) error {
	name := d.Row
	if d.Kind == setting.AfterSameRow {
		isSingleJob := r.Row == "" && !r.isTrial
		if isSingleJob || d.Row != "" || !ids.ValidSweep(d.Source) {
			return invalidAfter("aftercorr works only between two sweeps, where each row waits for the matching " +
				"row of the other sweep; use afterok")
		}
		name = r.Row
	}
	if name == "" {
		return nil
	}

	index, err := s.cfg.RowIndex(d.Source, name)
	if errors.Is(err, command.ErrNotFound) {
		return invalidAfter("sweep %s has no row %.100q", d.Name, study.WithoutKeys(name))
	}
	d.RowIndex = &index
	return err
}
