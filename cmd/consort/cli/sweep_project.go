package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// The names of sweeps belong to a user. This file keeps one project from taking the rows of another by accident.

// compareProjects sets isOthersSweep. It reports whether that other project has replaced this project's rows.
func (r *scriptRun) compareProjects(s *userapi.Sweep) (isReplaced bool, _ error) {
	top := r.script.Origin.Step.Project
	other := r.record.OtherSubmitter(s.Name, s.ID, top)
	r.isOthersSweep = other != nil
	if other == nil {
		return false, nil
	}
	r.news.Insistf("Warning: the name %s is in use in another project, which has submitted that sweep from %s. To "+
		"neither get nor replace that project's rows, choose another name with --name.", s.Name, other.Dir)

	isReplaced = r.record.Replacer(s.Name, s.ID, top) != nil
	if isReplaced && r.cmd.Flags().Changed("only-failed") {
		return true, errors.New("--only-failed would keep the other project's rows, which have replaced yours")
	}
	return isReplaced, nil
}

// checkSweepNames fails if an argument has sweep:NAME, and another project has replaced this project's rows.
func (a *App) checkSweepNames(ctx context.Context, c *userapi.Client, arguments ...string) error {
	for _, argument := range arguments {
		reference := history.ReferenceIn(argument)
		name, isSweep := strings.CutPrefix(strings.TrimSuffix(reference, definition.PartialSuffix), definition.SweepScheme)
		if !isSweep {
			continue
		}
		here := realPath(".")
		record, _ := history.Open(a.stateDir(), here) // "consort status" reports damage
		if !record.HasSweep(name) {
			continue
		}
		s, err := c.Sweep(ctx, name)
		if err != nil {
			continue // the command itself reports that
		}
		if other := record.Replacer(name, s.ID, project.Of(here)); other != nil {
			return errReplaced(s, other, fmt.Sprintf("write %s%s", definition.SweepScheme, s.ID))
		}
	}
	return nil
}

// checkAttachedSweep is checkSweepNames for --attach. top is the project that would get the files.
func (r *scriptRun) checkAttachedSweep(s *userapi.Sweep, top string) error {
	other := r.record.Replacer(s.Name, s.ID, top)
	if other == nil && r.attach != s.ID {
		other = r.record.Replacer(s.Name, s.ID, project.Of(realPath(".")))
	}
	if other == nil {
		return nil
	}
	return errReplaced(s, other, "run: consort sweep results get "+s.Name)
}

func errReplaced(s *userapi.Sweep, by *history.Step, otherwise string) error {
	return &advice{
		fmt.Errorf("the sweep %s does not have this project's rows any more, because another project has replaced "+
			"them from %s", s.Name, by.Dir),
		"Submit this project's sweep again, with another --name. If you mean the other project's rows, " + otherwise,
	}
}
