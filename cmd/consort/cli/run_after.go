package cli

import (
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/setting"
	"consort/shared/shellword"
)

// A job with --after gets the project as it is at the submission, not as the awaited jobs leave it.

// checkAwaited fails if the job would get the old outputs of a script that it waits for.
func (r *scriptRun) checkAwaited() error {
	if r.account.InPlace != nil {
		return nil
	}
	for _, text := range r.job.Settings.After {
		for _, awaited := range setting.ParseAfter(text) {
			if err := r.checkOldOutputs(awaited); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *scriptRun) checkOldOutputs(awaited setting.Dependency) error {
	step := r.record.Awaited(awaited.Target)
	if awaited.Kind == setting.AfterStart || step != nil && (step.IsDelivered || r.namesResultsOf(step)) {
		return nil
	}

	var old []string
	for p, sum := range r.script.Origin.Sent {
		if step != nil && sum != "" && r.record.IsOldOutput(r.script.Origin.Local(p), step) {
			old = append(old, p)
		}
	}
	if old == nil {
		if len(r.script.References()) == 0 {
			r.news.Notef("Warning: the job gets a copy of the project as it is now, without the outputs of the jobs " +
				"that it waits for. To pass files between jobs, run all of them with --chdir, or name the files as " +
				"consort:JOB/files.")
		}
		return nil
	}

	slices.Sort(old)
	reference := "consort:" + step.ID + "/files"
	if step.Sweep != "" {
		reference = "sweep:" + step.Sweep + "/files"
	}
	return &advice{
		fmt.Errorf("the job would wait for %s, but would get the files that an earlier run of that script has "+
			"written: %s", awaited.Target, safeLine(project.Some(old))),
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
