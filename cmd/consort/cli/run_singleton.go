package cli

import (
	"context"
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file completes --dependency=singleton. Slurm waits only for the jobs of the same name that are in its queue. The
// namesakes of a job are the others: its owner's unfinished sweeps, and the jobs that still wait in Consort.

// maxNamesakes leaves room for the user's own dependencies, because the server accepts 100.
const maxNamesakes = 80

// awaitNamesakes only warns for a command that can be repeated, because a repetition must have the same settings.
func (r *scriptRun) awaitNamesakes(ctx context.Context) error {
	s := r.script
	if !s.IsSingleton || s.Account.Name == "" || s.Batch == nil {
		return nil
	}
	if s.Array != nil && len(s.Array.Tasks) > 1 && s.Array.Parallel != 1 && !s.HasAlternatives {
		r.insist("Warning: with --dependency=singleton, the tasks of this array run one at a time, because each " +
			"task is a Slurm job of its own. To run them together, use --dependency=afterany:JOB instead.")
	}

	namesakes, err := r.findNamesakes(ctx)
	if err != nil {
		return err
	}
	if len(namesakes) > maxNamesakes {
		namesakes = namesakes[:maxNamesakes]
		r.insist("Warning: more than %d jobs named %s still wait in Consort, and --dependency=singleton considers "+
			"only the newest of them.", maxNamesakes, s.Batch.JobName)
	}

	namesakes = slices.DeleteFunc(namesakes, r.awaitsEndOf)
	switch {
	case len(namesakes) == 0:
	case s.Sweep != "" || r.asked.IsRepeatable || s.HasAlternatives:
		r.warnOfNamesakes(namesakes)
	default:
		for _, target := range namesakes {
			r.job.Settings.After = append(r.job.Settings.After, setting.AfterAny+":"+target)
		}
		r.insist("Because of --dependency=singleton, the job waits for %s.", ownscript.Some(namesakes))
	}
	return nil
}

func (r *scriptRun) warnOfNamesakes(namesakes []string) {
	const option = " --after " + setting.AfterAny + ":"
	advice := option + strings.Join(namesakes, option)
	if r.flags.key != "" {
		advice = " another --key and" + advice
	}
	r.insist("Warning: --dependency=singleton cannot wait for jobs or array tasks that are not yet in Slurm's "+
		"queue. To wait for them too, abort this submission, and make a new one with%s", advice)
}

// awaitsEndOf reports whether the user has made the job wait until a job or a whole sweep has ended.
func (r *scriptRun) awaitsEndOf(target string) bool {
	return slices.ContainsFunc(r.job.Settings.After, func(text string) bool {
		either := setting.ParseAfter(text)
		if len(either) != 1 || either[0].Target != target {
			return false
		}
		return either[0].Kind != setting.AfterStart && either[0].Kind != setting.AfterSameRow
	})
}

// findNamesakes returns the names of sweeps, and then the ids of jobs, newest first. It stops above maxNamesakes.
func (r *scriptRun) findNamesakes(ctx context.Context) (found []string, _ error) {
	sweeps, err := allSweeps(ctx, r.c)
	if err != nil {
		return nil, err
	}
	sweeps = slices.DeleteFunc(sweeps, func(s userapi.Sweep) bool {
		return s.HasEnded() || !r.isOwnScript(s.Owner, s.Definition)
	})
	for _, sweep := range sweeps {
		isNamesake, err := r.hasSameName(ctx, sweep.Definition, sweep.DefinitionVersion)
		if err != nil {
			return nil, err
		}
		if isNamesake && sweep.Name != r.script.Sweep {
			found = append(found, sweep.Name)
		}
	}

	queued, _, err := readJobs(ctx, r.c, userapi.JobQuery{Phases: []string{string(uws.Queued)}}, 0)
	if err != nil {
		return nil, err
	}
	for _, job := range queued {
		if len(found) > maxNamesakes {
			break
		}
		if job.Site != "" || !r.isOwnScript(job.Owner, job.Definition) || hasLabelOfRow(job, sweeps) {
			continue
		}
		isNamesake, err := r.isWaitingNamesake(ctx, job.ID)
		if err != nil {
			return nil, err
		}
		if isNamesake {
			found = append(found, job.ID)
		}
	}
	return found, nil
}

func (r *scriptRun) isOwnScript(owner, code string) bool {
	return ids.IsScript(code) && ids.IsSiteOf(r.script.Account.Name, owner)
}

// hasLabelOfRow saves a request for each row of a large sweep.
func hasLabelOfRow(job userapi.Summary, sweeps []userapi.Sweep) bool {
	return slices.ContainsFunc(sweeps, func(s userapi.Sweep) bool {
		return s.Definition == job.Definition && strings.HasPrefix(job.Label, s.Name+" ")
	})
}

func (r *scriptRun) isWaitingNamesake(ctx context.Context, id string) (bool, error) {
	job, err := r.c.Job(ctx, id)
	if userapi.IsNotFound(err) { // it was just deleted
		return false, nil
	}
	if err != nil {
		return false, err
	}

	awaitsInput := slices.ContainsFunc(job.Inputs, func(in userapi.Input) bool { return in.Awaited })
	mayBeOvertaken := job.After != nil || awaitsInput || job.Priority < r.priority()
	if job.Sweep != "" || !mayBeOvertaken {
		return false, nil
	}
	return r.hasSameName(ctx, job.Definition, job.DefinitionVersion)
}

func (r *scriptRun) priority() int32 {
	if given := r.job.Settings.Priority; given != nil {
		return *given
	}
	return 0
}

// hasSameName reports whether a definition is a job script for the same site, with the same name in Slurm.
func (r *scriptRun) hasSameName(ctx context.Context, name, version string) (bool, error) {
	stored, err := r.c.Definition(ctx, name+"@"+version)
	if err != nil {
		return false, err
	}
	d, err := decodeContent(stored)
	if err != nil || d.JobScript() == nil {
		return false, err
	}
	return d.JobScript().JobName == r.script.Batch.JobName && d.OwnSite().Name == r.script.Account.Name, nil
}
