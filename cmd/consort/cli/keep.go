package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const maxKeepDays = 100 * 365

func (a *App) jobKeepCommand() *cobra.Command {
	var (
		days int
		f    jobFilter
	)
	cmd := command("keep ID...", "Keep the files of jobs longer",
		`Keep the files of jobs for the given number of days from now, or as long as their code allows if that is shorter. This
never makes files expire earlier. "consort usage" shows which jobs expire next.`,
		`  consort job keep j01ke5nz
  consort job keep j01ke5nz --days 90
  consort job keep --label 'paper-*' --yes`,
		f.idsOrFilters, nil)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if days < 1 || days > maxKeepDays {
			return usageError(cmd, "--days must be 1 to %d", maxKeepDays)
		}
		c, err := a.client()
		if err != nil {
			return err
		}
		defer c.Close()
		isArchived := func(j userapi.Summary) bool { return j.Phase == string(uws.Archived) }
		jobs, err := a.selectJobs(cmd, c, &f, args, jobSelection{verb: "keep", confirm: true, skip: isArchived})
		if err != nil {
			return err
		}
		for _, job := range jobs {
			if err := a.keep(cmd.Context(), c, job.ID, time.Now().AddDate(0, 0, days)); err != nil {
				return err
			}
		}
		return nil
	}
	cmd.Flags().Var(flagvalue.Whole(&days, 365), "days", "`number` of days from now")
	a.acceptConfirmedFilters(cmd, &f)
	return cmd
}

// keep keeps the files of a job until a time. It never makes them expire earlier.
func (a *App) keep(ctx context.Context, c *userapi.Client, text string, until time.Time) error {
	job, err := a.findJob(ctx, c, text)
	if err != nil {
		return err
	}
	if !job.Destruction.IsZero() && job.Destruction.Before(until) {
		if err := c.SetDestruction(ctx, job.Ref(), until); err != nil {
			return fmt.Errorf("job %s: %w", job.ID, err)
		}
		if job, err = a.findJob(ctx, c, job.ID); err != nil {
			return err
		}
	}
	if job.Destruction.IsZero() {
		a.notify("Job %s does not expire.", job.ID)
		return nil
	}
	a.notify("Job %s is kept until %s UTC.", job.ID, timeText(job.Destruction))
	return nil
}
