package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/retry"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file gets the answer of the site's sbatch, and passes it on.

// trySlurm lets the site's sbatch judge a request whose refusal would come too late, or never.
func (r *scriptRun) trySlurm(ctx context.Context) error {
	if !r.flags.dryRun && !r.isDeferred() && !r.needsSlurmArray() {
		return nil
	}
	return r.askSlurm(ctx)
}

// isDeferred reports whether the job waits for other jobs, and the command does not wait for the answer of sbatch.
func (r *scriptRun) isDeferred() bool {
	return r.job.Settings.After != nil && (r.whyNotAtOnce != "" || !r.isSbatch)
}

// askSlurmLate makes up for trySlurm if a job with dependencies has not gone to Slurm at once after all. taken is the
// result of awaitSlurm.
func (r *scriptRun) askSlurmLate(ctx context.Context, taken *userapi.Job) error {
	if taken != nil || r.job.Settings.After == nil || r.isDeferred() {
		return nil
	}
	return r.askSlurm(ctx)
}

var submitLimit = lazyregexp.New(`Submit\w*Limit|MaxSubmitJobs`)

func (r *scriptRun) askSlurm(ctx context.Context) error {
	if !r.reachesSlurm() {
		return nil
	}
	question := r.script.SlurmTrial()
	if r.needsSlurmArray() {
		question.Trial.Arguments = append(question.Trial.Arguments, "--array="+sbatch.TaskList(r.script.Array.Tasks))
	}

	answer, err := r.askSite(ctx, question)
	switch {
	case err != nil:
		r.news.Insistf("Warning: sbatch could not check the options: %v", err)
	case answer.Refused, r.needsSlurmArray() && submitLimit.MatchString(answer.Verdict):
		return errors.New("sbatch: " + answer.Verdict)
	case r.flags.dryRun || strings.Contains(answer.Verdict, "failure"):
		r.news.Insistf("sbatch --test-only: %s", answer.Verdict)
	}
	return nil
}

// reachesSlurm reports whether the job is for the user's own Slurm, and that site is online.
func (r *scriptRun) reachesSlurm() bool {
	return r.account.Slurm != nil && !slices.ContainsFunc(r.account.Sites, r.isAwaited)
}

// patience returns how long the command waits for the answer of the site's sbatch.
func (r *scriptRun) patience() time.Duration {
	const forEachTask, forSlurmID = 50 * time.Millisecond, 2 * time.Minute
	patience := siteapi.SbatchPatience
	if r.script.Array != nil && r.whyNotAtOnce == "" {
		patience += time.Duration(len(r.script.Array.Tasks)) * forEachTask
	}
	if r.printsSlurmID {
		patience += forSlurmID
	}
	return patience
}

// awaitSlurm returns the job that find returns, once Slurm has taken or refused it. It returns nil if that takes long,
// or if the job waits for other jobs in Consort.
func (r *scriptRun) awaitSlurm(ctx context.Context, find func() (*userapi.Job, error)) *userapi.Job {
	hasDependency := r.job.Settings.After != nil
	if !r.reachesSlurm() || r.isDeferred() {
		return nil
	}
	reason := ""
	for end := time.Now().Add(r.patience()); time.Now().Before(end); {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return nil
		}
		job, err := find()
		if err != nil {
			continue
		}
		if lastAttempt(job).BatchID != "" || uws.Phase(job.Phase).Final() {
			return job
		}
		if isGivenBack := len(job.Attempts) > 0 && !job.SlurmKeepsQueue; isGivenBack && hasDependency && !r.printsSlurmID {
			return nil
		}
		if job.Reason != "" {
			reason = " (" + job.Reason + ")"
		}
	}
	if !r.printsSlurmID {
		r.notify("Slurm has not accepted the job yet%s. The job waits, and fails if Slurm refuses it permanently.", reason)
	}
	return nil
}

func lastAttempt(job *userapi.Job) userapi.Attempt {
	if job == nil || len(job.Attempts) == 0 {
		return userapi.Attempt{}
	}
	return job.Attempts[len(job.Attempts)-1]
}

// refusalOf returns why a job has never reached the batch queue, or nil. job may be nil. A dependency that has failed
// meanwhile is no refusal, because a retry can still lead to the job.
func refusalOf(job *userapi.Job) error {
	if job == nil || job.Error == nil || job.After != nil && lastAttempt(job).State != "failed" || lastAttempt(job).BatchID != "" {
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
	id, err := r.printedID(job.ID, taken)
	if err == nil {
		err = r.askSlurmLate(ctx, taken)
	}
	if err != nil {
		return errors.Join(err, r.abortUnended(ctx, taken, job))
	}
	r.sayAccepted(taken)

	waits, err := r.answerAsSbatch(id)
	if !waits {
		return err
	}
	return r.finishJob(ctx, job, &r.script.Origin)
}

func (r *scriptRun) abortUnended(ctx context.Context, taken, job *userapi.Job) error {
	if taken != nil && uws.Phase(taken.Phase).Final() {
		return nil
	}
	return r.c.Abort(context.WithoutCancel(ctx), job.Ref())
}

// printedID returns the id to print for a job or a sweep. taken is the result of awaitSlurm.
func (r *scriptRun) printedID(own string, taken *userapi.Job) (string, error) {
	if !r.printsSlurmID {
		return own, nil
	}
	id, _, isTask := strings.Cut(lastAttempt(taken).BatchID, "_")
	if id == "" || r.script.Array != nil && !isTask {
		return "", fmt.Errorf("--slurm-id: Slurm has not taken %s as one job, so it was given up", own)
	}
	return id, nil
}

// finishSbatchArray ends "consort sbatch" for an array. What Slurm refuses for one task, it refuses for all.
func (r *scriptRun) finishSbatchArray(ctx context.Context, change *userapi.SweepChange) error {
	name := r.asked.Sweep
	if r.printsSlurmID && change.Jobs() == 0 {
		return fmt.Errorf("--slurm-id: no task of %s has to run, so nothing was submitted", name)
	}
	var taken *userapi.Job
	var err error
	if change.Jobs() == change.Sweep.Counts.Rows || change.Jobs() > 0 && change.Sweep.SlurmArray {
		taken, err = r.awaitArray(ctx, change)
	}
	id := name
	if err == nil {
		id, err = r.printedID(name, taken)
	}
	if err != nil && change.Jobs() < change.Sweep.Counts.Rows { // earlier tasks may still run
		return err
	}
	if err != nil {
		return errors.Join(err, r.c.AbortSweep(context.WithoutCancel(ctx), name))
	}
	r.sayAccepted(taken)

	waits, err := r.answerAsSbatch(id)
	if !waits {
		return err
	}

	wasArray := change.Sweep.SlurmArray
	err = r.finishRows(ctx, change, &r.script.Origin)
	if wasArray && !change.Sweep.SlurmArray { // Slurm's refusal can come after awaitArray has stopped waiting
		r.sayNoArray(change.Sweep.NoSlurmArray)
	}
	return err
}

// awaitArray is awaitSlurm for a task that the command has submitted.
func (r *scriptRun) awaitArray(ctx context.Context, change *userapi.SweepChange) (*userapi.Job, error) {
	name := r.asked.Sweep
	task := strconv.Itoa(r.script.Array.Tasks[0])
	if change.Jobs() < change.Sweep.Counts.Rows {
		for row, err := range r.c.SweepRows(ctx, name, nil) {
			if err != nil {
				return nil, nil // the array is submitted all the same
			}
			if task = row.Name; row.Phase == string(uws.Queued) {
				break
			}
		}
	}
	taken := r.awaitSlurm(ctx, func() (*userapi.Job, error) {
		row, err := findRow(ctx, r.c, name, task)
		if err != nil || row.Job == "" {
			return new(userapi.Job), err
		}
		return r.c.Job(ctx, row.Job)
	})
	if err := refusalOf(taken); err != nil {
		return nil, err
	}
	if err := r.askSlurmLate(ctx, taken); err != nil || !change.Sweep.SlurmArray {
		return taken, err
	}

	now, err := r.c.Sweep(ctx, name)
	if err != nil || now.SlurmArray {
		return taken, nil
	}
	if r.needsSlurmArray() {
		return nil, errors.New("the job needs one array in Slurm, but " + now.NoSlurmArray)
	}
	r.sayNoArray(now.NoSlurmArray)
	return taken, nil
}
