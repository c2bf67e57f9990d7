package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/shellword"
)

// A job with --after gets the project as it is at the submission, not as the awaited jobs leave it.

// checkAwaited fails if the job may read the old outputs of a script that it waits for, also through other jobs.
func (r *scriptRun) checkAwaited() error {
	if r.account.InPlace != nil {
		return nil
	}
	steps, lacksOutputs := r.record.Awaited(r.job.Settings.After)
	for _, step := range steps {
		if step.IsDelivered || r.namesResultsOf(step) {
			continue
		}
		if err := r.checkOldOutputs(step); err != nil {
			return err
		}
		lacksOutputs = true
	}
	if lacksOutputs && len(r.script.References()) == 0 {
		r.news.Warnf("Warning: the job gets a copy of the project as it is now, without the outputs of the jobs that it " +
			"waits for. To pass files between jobs, run all of them with --chdir, or name the files as consort:JOB/files.")
	}
	return nil
}

func (r *scriptRun) checkOldOutputs(step *history.Step) error {
	origin := &r.script.Origin
	r.describeCommand()
	waiting := *origin.Step
	waiting.Main = origin.Main
	mayRead := r.record.MayRead(&waiting)

	var old []string
	for p, sum := range origin.Sent {
		if sum != "" && r.record.IsOldOutput(origin.Local(p), step) && mayRead(origin.Local(p)) {
			old = append(old, p)
		}
	}
	if old == nil {
		return nil
	}

	slices.Sort(old)
	reference := "consort:" + step.ID + "/files"
	if step.Sweep != "" {
		reference = "sweep:" + step.Sweep + "/files"
	}
	return &advice{
		fmt.Errorf("the job would wait for %s, but would get the files that an earlier run of that script has "+
			"written: %s", cmp.Or(step.Sweep, step.ID), safeLine(project.Some(old))),
		fmt.Sprintf("Nothing was started. Download the new files first, with: consort run --attach %s\n"+
			"Or pass them to the script with the argument %s. If the job does not need the files, leave them out, as "+
			"with --without %s", step.ID, reference, shellword.Quote(old[0])),
	}
}

// namesResultsOf reports whether an argument passes the new results of a step to the job.
func (r *scriptRun) namesResultsOf(step *history.Step) bool {
	return slices.ContainsFunc(slices.Concat(r.asked.Words, r.flags.each), func(argument string) bool {
		name := strings.TrimPrefix(history.ReferenceIn(argument), "sweep:")
		return name != "" && (name == step.ID || name == step.Sweep)
	})
}
