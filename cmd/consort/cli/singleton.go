package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/sbatch"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file completes --dependency=singleton. Slurm waits only for the jobs of the same name that are in its queue. The
// namesakes of a job are the others: its owner's unfinished sweeps, and the jobs that still wait in Consort.

// maxNamesakes leaves room for the user's own dependencies, because the server accepts 100.
const maxNamesakes = 80

// singleton is a submission with --dependency=singleton.
type singleton struct {
	*App
	c *userapi.Client

	site     string
	names    []string // in Slurm; a heterogeneous job can have several
	settings *setting.Values

	sweep  string // the name of the submitted sweep, or "" for a single job
	hasKey bool
	// onlyWarns is set if no dependency can be added. For example, a repeated command must have the same settings.
	onlyWarns bool
}

// awaitNamesakes does nothing unless the script has --dependency=singleton.
func (r *scriptRun) awaitNamesakes(ctx context.Context) error {
	s := r.script
	if s.Account.Slurm == nil || s.Batch == nil {
		return nil
	}
	request := s.SlurmRequest()
	isSingleton, isOptional := request.Singleton()
	if !isSingleton {
		return nil
	}

	if s.Array != nil && len(s.Array.Tasks) > 1 && !r.limitsToOneTask() && !isOptional {
		s.WithoutSlurmArray = append(s.WithoutSlurmArray, "Warning: with --dependency=singleton, the tasks of this "+
			"array run one at a time, because each task is a Slurm job of its own. To run them together, use "+
			"--dependency=afterany:JOB instead.")
	}
	job := singleton{
		App: r.App, c: r.c, site: s.Account.Name, names: request.JobNames(s.Batch.JobName), settings: &r.job.Settings,
		sweep: s.Sweep, hasKey: r.flags.key != "", onlyWarns: s.Sweep != "" || r.asked.IsRepeatable || isOptional,
	}
	return job.await(ctx)
}

func (r *scriptRun) limitsToOneTask() bool {
	if flag := r.cmd.Flags().Lookup("parallel"); flag.Changed {
		return flag.Value.String() == "1"
	}
	return r.script.Array.Parallel == 1
}

// awaitAsStored is await for a submission of a stored definition, such as with --like. It takes site and names from
// the definition, and does nothing unless that is a job script with --dependency=singleton.
func (r singleton) awaitAsStored(ctx context.Context, d *definition.Definition) error {
	isSingleton, isOptional := slurmRequestOf(d).Singleton()
	if !isSingleton || d.OwnSite().InPlace != nil { // the server refuses a copy of a job that runs in place
		return nil
	}
	r.site = d.OwnSite().Name
	r.names = slurmNamesOf(d)
	r.onlyWarns = r.onlyWarns || r.hasKey || isOptional
	return r.await(ctx)
}

func slurmRequestOf(d *definition.Definition) sbatch.Request {
	return cmp.Or(d.OwnSite().Slurm, new(definition.ScriptSlurm)).Request(d.Run.Environment)
}

// slurmNamesOf returns nil unless d is a job script.
func slurmNamesOf(d *definition.Definition) []string {
	if d.JobScript() == nil {
		return nil
	}
	return slurmRequestOf(d).JobNames(d.JobScript().JobName)
}

// await lets the job wait for its namesakes, or warns of them.
func (r singleton) await(ctx context.Context) error {
	namesakes, err := r.findNamesakes(ctx)
	if err != nil {
		return err
	}
	if len(namesakes) > maxNamesakes {
		namesakes = namesakes[:maxNamesakes]
		r.insist("Warning: more than %d jobs named %s still wait in Consort, and --dependency=singleton considers "+
			"only the newest of them.", maxNamesakes, strings.Join(r.names, " or "))
	}

	namesakes = slices.DeleteFunc(namesakes, r.awaitsEndOf)
	switch {
	case len(namesakes) == 0:
	case r.onlyWarns:
		r.warnOfNamesakes(namesakes)
	default:
		for _, target := range namesakes {
			r.settings.After = append(r.settings.After, setting.AfterAny+":"+target)
		}
		r.insist("Because of --dependency=singleton, the job waits for %s.", project.Some(namesakes))
	}
	return nil
}

// mayAwaitNamesakes reports whether await may have added dependencies to a submission. A repetition with --key would
// lack them, so the server would refuse it as another request.
func mayAwaitNamesakes(s *userapi.Submission) bool {
	isAfterAny := func(text string) bool { return strings.HasPrefix(text, setting.AfterAny+":") }
	return ids.IsScript(s.Definition) && slices.ContainsFunc(s.Settings.After, isAfterAny)
}

func (r singleton) warnOfNamesakes(namesakes []string) {
	const option = " --after " + setting.AfterAny + ":"
	advice := option + strings.Join(namesakes, option)
	if r.hasKey {
		advice = " another --key and" + advice
	}
	r.insist("Warning: --dependency=singleton cannot wait for jobs or array tasks that are not yet in Slurm's "+
		"queue. To wait for them too, abort this submission, and make a new one with%s", advice)
}

// awaitsEndOf reports whether the user has made the job wait until a job or a whole sweep has ended.
func (r singleton) awaitsEndOf(target string) bool {
	return slices.ContainsFunc(r.settings.After, func(text string) bool {
		either := setting.ParseAfter(text)
		if len(either) != 1 || either[0].Target != target {
			return false
		}
		return either[0].Kind != setting.AfterStart && either[0].Kind != setting.AfterSameRow
	})
}

// findNamesakes returns the names of sweeps, and then the ids of jobs, newest first. It stops above maxNamesakes.
func (r singleton) findNamesakes(ctx context.Context) (found []string, _ error) {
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
		if isNamesake && sweep.Name != r.sweep && !r.isArrayAt(ctx, r.c, &sweep, r.site) {
			found = append(found, sweep.Name)
		}
	}

	isRow, err := r.jobsOf(ctx, sweeps)
	if err != nil {
		return nil, err
	}
	queued, _, err := readJobs(ctx, r.c, userapi.JobQuery{Phases: []string{string(uws.Queued)}}, 0)
	if err != nil {
		return nil, err
	}
	for _, job := range queued {
		if len(found) > maxNamesakes {
			break
		}
		if job.Site != "" || !r.isOwnScript(job.Owner, job.Definition) || isRow[job.ID] {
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

func (r singleton) isOwnScript(owner, code string) bool {
	return ids.IsScript(code) && ids.IsSiteOf(r.site, owner)
}

// jobsOf returns the ids of the jobs of sweeps. That saves a request for each row of a large sweep.
func (r singleton) jobsOf(ctx context.Context, sweeps []userapi.Sweep) (map[string]bool, error) {
	jobs := map[string]bool{}
	for _, sweep := range sweeps {
		for row, err := range r.c.SweepRows(ctx, sweep.Name, nil) {
			if err != nil {
				return nil, err
			}
			jobs[row.Job] = true
		}
	}
	return jobs, nil
}

func (r singleton) isWaitingNamesake(ctx context.Context, id string) (bool, error) {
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

func (r singleton) priority() int32 {
	if given := r.settings.Priority; given != nil {
		return *given
	}
	return 0
}

// hasSameName reports whether a definition is a job script for the same site, with one of the names in Slurm.
func (r singleton) hasSameName(ctx context.Context, name, version string) (bool, error) {
	stored, err := r.c.Definition(ctx, name+"@"+version)
	if err != nil {
		return false, err
	}
	d, err := decodeContent(stored)
	if err != nil {
		return false, err
	}
	return sbatch.ShareName(slurmNamesOf(d), r.names) && d.OwnSite().Name == r.site, nil
}
