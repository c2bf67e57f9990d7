package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file foresees whether a job script becomes one Slurm job at once. The server and the site decide that later, so a
// wrong guess costs only a short wait or a trial of the options.

// checkSlurmQueue sets whyNotAtOnce, and refuses a --slurm-id that could not be obeyed.
func (r *scriptRun) checkSlurmQueue(ctx context.Context) error {
	r.whyNotAtOnce = r.findObstacle(ctx)
	if r.printsSlurmID && r.whyNotAtOnce != "" {
		return fmt.Errorf("--slurm-id: the job cannot become one Slurm job at once, because %s; nothing was submitted",
			r.whyNotAtOnce)
	}
	hasFailureLimit := r.cmd.Flags().Changed("max-failures")
	if r.script.Array != nil && r.flags.dryRun && (hasFailureLimit || !r.script.MayBeSlurmArray()) {
		r.warnOfSingleTasks()
	}
	return nil
}

func (r *scriptRun) needsSlurmArray() bool {
	return r.script.Array != nil && (r.printsSlurmID || r.script.NeedsSlurmArray)
}

// findObstacle returns why the job would wait in Consort, or "".
func (r *scriptRun) findObstacle(ctx context.Context) string {
	a := r.script.Account
	site := ownscript.FindSite(a.Sites, a.Name)
	after := r.job.Settings.After
	switch {
	case a.Slurm == nil:
		return "it does not run at your own site with Slurm"
	case a.InPlace == nil:
		return "it runs in a copy of the project, and not in place (--chdir)"
	case isDown(*site):
		return "the agent of " + ids.ShortSite(a.Name) + " is offline"
	case !site.SlurmKeepsQueue:
		return "the agent of " + ids.ShortSite(a.Name) + " has not reported that it passes jobs to Slurm at once"
	case site.Problem+site.Closed != "":
		return "the site accepts no jobs at present (" + site.Problem + site.Closed + ")"
	case len(r.script.References()) > 0:
		return "it needs the results of other jobs"
	case after != nil && (r.asked.With != nil || a.Paths != nil):
		return "its files must be placed after the jobs that it waits for"
	case len(after) > 1 && strings.Contains(strings.Join(after, ""), setting.AfterOr):
		return `Slurm cannot combine "," and "?" in a dependency`
	}

	for _, text := range after {
		for _, d := range setting.ParseAfter(text) {
			if !r.slurmCanAwait(ctx, d.Kind, d.Target) {
				return "Slurm cannot wait for " + d.Target
			}
		}
	}
	return ""
}

// slurmCanAwait reports whether a dependency holds already, or is on a job that waits or runs in the same Slurm.
func (r *scriptRun) slurmCanAwait(ctx context.Context, kind, target string) bool {
	sweep, err := r.c.Sweep(ctx, target)
	if err == nil {
		hasFailures := sweep.Counts.Ended() > sweep.Counts.Completed
		if sweep.HasEnded() {
			return holdsAtEnd(kind, !hasFailures)
		}
		return (!hasFailures || kind == setting.AfterAny) && r.isArrayAt(ctx, r.c, sweep, r.account.Name)
	}

	job := r.jobOfTarget(ctx, target)
	if job != nil && uws.Phase(job.Phase).Final() {
		return holdsAtEnd(kind, job.Phase == string(uws.Completed))
	}
	return job != nil && job.SlurmKeepsQueue && lastAttempt(job).Site == r.account.Name
}

func holdsAtEnd(kind string, hasCompleted bool) bool {
	return kind == setting.AfterAny || kind == setting.AfterStart || hasCompleted != (kind == setting.AfterNotOK)
}

// jobOfTarget returns the job of JOB or SWEEP_ROW, or nil. The server explains a wrong target.
func (r *scriptRun) jobOfTarget(ctx context.Context, target string) *userapi.Job {
	if i := strings.LastIndex(target, "_"); i > 0 {
		row, err := findRow(ctx, r.c, target[:i], target[i+1:])
		if err != nil || row.Job == "" {
			return nil
		}
		target = row.Job
	}
	job, err := r.findJob(ctx, r.c, target)
	if err != nil {
		return nil
	}
	return job
}

// isArrayAt reports whether a sweep that has not ended is an array in the Slurm of a site.
func (a *App) isArrayAt(ctx context.Context, c *userapi.Client, sweep *userapi.Sweep, site string) bool {
	if !sweep.SlurmArray {
		return false
	}
	for row, err := range c.SweepRows(ctx, sweep.ID, nil) {
		if err != nil || row.Job == "" {
			return false
		}
		if !uws.Phase(row.Phase).Final() {
			job, err := c.Job(ctx, row.Job)
			return err == nil && job.SlurmKeepsQueue && lastAttempt(job).Site == site
		}
	}
	return true
}

// sayNoArray says that each task is a Slurm job of its own, and what follows from that. why is empty for a sweep
// that existed before.
func (r *scriptRun) sayNoArray(why string) {
	if r.hasSaidNoArray {
		return
	}
	r.hasSaidNoArray = true
	if r.account.Slurm != nil && r.script.Earlier == nil && len(r.script.Array.Tasks) > 1 {
		why = cmp.Or(why, "the stored sweep is no array in Slurm")
		r.notify("Each task is submitted as a Slurm job of its own: %s.", safeLine(why))
	}
	r.warnOfSingleTasks()
}

func (r *scriptRun) warnOfSingleTasks() {
	for _, warning := range r.script.WithoutSlurmArray {
		r.news.Warnf("%s", warning)
	}
}
