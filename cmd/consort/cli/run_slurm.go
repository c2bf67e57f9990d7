package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/retry"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has what "consort run" does for the options of sbatch.

func (r *scriptRun) addSlurmFlags() {
	flags := r.cmd.Flags()
	flags.String("chdir", "", "run in the directory with this `path` at your own site, without copying the project; --with "+
		"uploads files there")
	flags.String("array", "", "run a job array with these `tasks`, such as 1-200%20, as a sweep")
	flags.StringArrayVar(&r.sbatchWords, "sbatch", nil, "run as a job script, with this sbatch `option`; repeatable")
}

var slurmDependency = lazyregexp.New(`^after(ok|any|notok|corr)?:`)

func (r *scriptRun) readSlurmFlags(ctx context.Context) error {
	if slurmDependency.MatchString(r.asked.Results) {
		return usageError(r.cmd, "-d names the directory for results; to wait for a job, use --after %s", r.asked.Results)
	}
	words := slices.DeleteFunc(slices.Clone(r.sbatchWords), func(word string) bool { return word == "" })
	options, rest, err := sbatch.ParseArguments(words, nil)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%q is not an option", rest[0])
	}
	if err != nil {
		return usageError(r.cmd, "--sbatch: %v", err)
	}

	for _, name := range []string{"chdir", "array"} {
		if flag := r.cmd.Flags().Lookup(name); flag.Changed {
			options = append(options, sbatch.Option{Name: name, Value: flag.Value.String()})
		}
	}
	r.asked.Sbatch = options
	r.asked.IsJobScript = r.cmd.Flags().Changed("sbatch")
	r.asked.SweepOfArray = r.arrayNames().read
	r.asked.Environ = os.Environ()
	r.asked.LoginVariables = func() map[string]string { return r.loginVariables(ctx) }
	return r.chooseSubmitDir(ctx)
}

// applySlurmOptions obeys the options that only the script's header may have shown.
func (r *scriptRun) applySlurmOptions(ctx context.Context) error {
	s := r.script
	r.flags.dryRun = r.flags.dryRun || s.Switches["test-only"]
	r.news.IsDryRun = r.flags.dryRun
	r.job.Settings.After = append(r.job.Settings.After, s.After...)
	if err := r.awaitNamesakes(ctx); err != nil {
		return err
	}
	r.staysPlain = s.Account.InPlace != nil // it has no private files, and retryInPlace edits its text
	if s.Account.InPlace != nil && r.flags.key != "" {
		return usageError(r.cmd, "--key cannot be used with --chdir, because a job that runs in place may start "+
			"only once, and cannot be submitted twice")
	}
	if r.job.Settings.After != nil && s.Account.InPlace == nil && len(s.References()) == 0 {
		r.news.Notef("Warning: the job gets a copy of the project as it is now, without the outputs of the jobs that " +
			"it waits for. To pass files between jobs, run all of them with --chdir, or name the files as " +
			"consort:JOB/files.")
	}
	if s.Array == nil {
		return r.checkSingleJob()
	}

	flags := r.cmd.Flags()
	if s.Array.Parallel > 0 && !flags.Changed("parallel") {
		must(flags.Set("parallel", strconv.Itoa(s.Array.Parallel)))
	}
	if r.asked.Sweep == "" && (r.flags.replace || r.onlyFailed) {
		return usageError(r.cmd, `name the array to run again with --name NAME; "consort sweep ls" lists the names`)
	}
	if r.asked.Sweep == "" {
		r.asked.Sweep = s.Sweep
		r.options = append(r.options, history.Option{Name: "name", Value: s.Sweep})
	}
	return nil
}

// trySlurm lets the site's sbatch judge a request that it will get much later, or never.
func (r *scriptRun) trySlurm(ctx context.Context) error {
	isDeferred := r.flags.dryRun || r.job.Settings.After != nil
	if r.account.Slurm == nil || !isDeferred || slices.ContainsFunc(r.account.Sites, r.isAwaited) {
		return nil
	}

	answer, err := r.askSite(ctx, r.script.SlurmTrial())
	switch {
	case err != nil:
		r.news.Insistf("Warning: sbatch could not check the options: %v", err)
	case answer.Refused:
		return errors.New("sbatch: " + answer.Verdict)
	case r.flags.dryRun || strings.Contains(answer.Verdict, "failure"):
		r.news.Insistf("sbatch --test-only: %s", answer.Verdict)
	}
	return nil
}

// awaitSlurm returns the job that find returns, once Slurm has taken or refused it. It returns nil if that takes long.
func (r *scriptRun) awaitSlurm(ctx context.Context, find func() (*userapi.Job, error)) *userapi.Job {
	if r.account.Slurm == nil || r.job.Settings.After != nil || slices.ContainsFunc(r.account.Sites, r.isAwaited) {
		return nil
	}
	reason := ""
	for end := time.Now().Add(siteapi.SbatchPatience); time.Now().Before(end); {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return nil
		}
		job, err := find()
		if err == nil && (lastAttempt(job).BatchID != "" || uws.Phase(job.Phase).Final()) {
			return job
		}
		if err == nil && job.Reason != "" {
			reason = " (" + job.Reason + ")"
		}
	}
	r.notify("Slurm has not accepted the job yet%s. The job waits, and fails if Slurm refuses it permanently.", reason)
	return nil
}

func lastAttempt(job *userapi.Job) userapi.Attempt {
	if job == nil || len(job.Attempts) == 0 {
		return userapi.Attempt{}
	}
	return job.Attempts[len(job.Attempts)-1]
}

// refusalOf returns why a job has never reached the batch queue, or nil. job may be nil.
func refusalOf(job *userapi.Job) error {
	if job == nil || job.Error == nil || lastAttempt(job).BatchID != "" {
		return nil
	}
	return errors.New(job.Error.Message)
}

// sayDirectory tells the owner of a job script where to find its live files.
func (r *scriptRun) sayDirectory(job *userapi.Job) {
	a := lastAttempt(job)
	if a.Directory == "" || r.hasSaidDirectory {
		return
	}
	r.hasSaidDirectory = true
	where := safeLine(ids.ShortSite(a.Site) + ":" + a.Directory)
	if job.Row != "" {
		r.notify("Task %s works in %s", safeLine(job.Row), where)
	} else if a.BatchSystem == "slurm" && a.BatchID != "" {
		r.notify("Slurm job %s works in %s", safeLine(a.BatchID), where)
	} else {
		r.notify("The job works in %s", where)
	}
}

// sayAccepted reports the result of awaitSlurm. A command that waits prints the warnings at the end.
func (r *scriptRun) sayAccepted(job *userapi.Job) {
	r.sayDirectory(job)
	if job != nil && !r.script.Switches["wait"] {
		r.warnAll(job.Warnings())
	}
}

// answerAsSbatch prints the id of a job or a sweep. It reports whether the command then waits for the end.
func (r *scriptRun) answerAsSbatch(id string) (waits bool, err error) {
	switch s := r.script; {
	case s.Switches["parsable"]:
		_, err = fmt.Fprintln(r.Out, safeLine(id))
	case !s.Switches["quiet"]:
		_, err = fmt.Fprintln(r.Out, "Submitted batch job", safeLine(id))
	}

	waits = r.script.Switches["wait"] && err == nil
	if !waits && cmp.Or(r.script.Origin.InPlace, r.script.Origin.AtSite) == "" {
		r.notify("The job runs in a copy of the project. Download its files with: consort run --attach %s", id)
	}
	return waits, err
}

// finishSbatchJob ends "consort sbatch" for a single job.
func (r *scriptRun) finishSbatchJob(ctx context.Context, job *userapi.Job) error {
	taken := r.awaitSlurm(ctx, func() (*userapi.Job, error) { return r.c.Job(ctx, job.ID) })
	if err := refusalOf(taken); err != nil {
		return err
	}
	r.sayAccepted(taken)

	waits, err := r.answerAsSbatch(job.ID)
	if !waits {
		return err
	}
	return r.finishJob(ctx, job, &r.script.Origin)
}

// finishSbatchArray ends "consort sbatch" for an array. What Slurm refuses for one task, it refuses for all.
func (r *scriptRun) finishSbatchArray(ctx context.Context, change *userapi.SweepChange) error {
	name := r.asked.Sweep
	findFirst := func() (*userapi.Job, error) {
		row, err := findRow(ctx, r.c, name, strconv.Itoa(r.script.Array.Tasks[0]))
		if err != nil || row.Job == "" {
			return new(userapi.Job), err
		}
		return r.c.Job(ctx, row.Job)
	}
	if change.Jobs() == change.Sweep.Counts.Rows {
		first := r.awaitSlurm(ctx, findFirst)
		if err := refusalOf(first); err != nil {
			return errors.Join(err, r.c.AbortSweep(ctx, name))
		}
		r.sayAccepted(first)
	}

	waits, err := r.answerAsSbatch(name)
	if !waits {
		return err
	}
	return r.finishRows(ctx, change, &r.script.Origin)
}
