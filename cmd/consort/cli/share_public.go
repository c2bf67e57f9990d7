package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/study"
	"consort/shared/userapi"
)

// checkPublic refuses flags that do not go with --public, or that need it.
func (f shareFlags) checkPublic(cmd *cobra.Command, args []string) error {
	publishes := f.public && !f.stop
	for _, flag := range []string{"author", "title", "file"} {
		if cmd.Flags().Changed(flag) && !publishes {
			return usageError(cmd, "--%s is only for making a job public: add --public, without --stop", flag)
		}
	}
	if f.public && (f.link || f.namesReaders()) {
		return usageError(cmd, "--public does not go with --user, --group or --link; give them in another command")
	}
	if publishes && len(args) != 1 {
		return usageError(cmd, "--public takes the id of one job; the jobs before it become public with it")
	}
	return nil
}

// makePublic lists what becomes visible, asks unless isConfirmed, and prints the identifier.
func (a *App) makePublic(ctx context.Context, c *userapi.Client, job string, r userapi.MakePublic, isConfirmed bool) error {
	plan, err := c.PlanPublic(ctx, job, r)
	if err != nil {
		return err
	}
	a.describePlan(plan)
	if !isConfirmed {
		if err := a.confirm("Make all this public? [y/N] "); err != nil {
			return err
		}
	}

	r.Confirmation = plan.Confirmation
	r.Author = plan.Result.Author
	r.Title = plan.Result.Title
	result, err := c.MakePublic(ctx, job, r)
	if err != nil {
		return err
	}
	if a.output == jsonFormat {
		return a.printJSON(result)
	}
	a.notify("Job %s is public. Its page is %s, and its identifier is:", job, result.URL)
	_, err = fmt.Fprintln(a.Out, safeLine(result.Identifier))
	return err
}

// describePlan prints to standard error, because scripts take the standard output for the identifier.
func (a *App) describePlan(plan *userapi.PublicPlan) {
	lines := []string{"Everybody will see this citation, and " + study.Count(plan.JobCount, "job") + ":"}
	lines = append(lines, "  "+plan.Result.Citation)
	for _, job := range plan.Jobs {
		lines = append(lines, "", job.Title+": "+job.Code)
		for _, fact := range job.Facts {
			lines = append(lines, "  "+fact)
		}
		for _, f := range job.Files {
			kind := "PUBLIC FILE "
			if !f.Public {
				kind = "private file"
			}
			lines = append(lines, fmt.Sprintf("  %s  %s (%s)", kind, f.Reference, config.Size(f.Size).Decimal()))
		}
	}

	lines = append(lines, "")
	lines = append(lines, plan.Notes...)
	lines = append(lines, "To make a private file public too, add it with --file.")
	for i := range lines {
		lines[i] = safeLine(lines[i])
	}
	fmt.Fprintln(a.Err, strings.Join(lines, "\n"))
}

func (a *App) withdraw(ctx context.Context, c *userapi.Client, job string, sharing *userapi.Sharing) error {
	if err := c.WithdrawPublic(ctx, job); err != nil {
		return err
	}
	if len(sharing.Public) == 0 {
		a.notify("Job %s was not public.", job)
	} else {
		a.notify("The result is withdrawn. Its identifier leads to a page that says so: %s", sharing.Public[0].Identifier)
	}
	return nil
}

func (a *App) listPublic(ctx context.Context, c *userapi.Client, _ []string) error {
	results, err := c.PublicResults(ctx)
	if err != nil {
		return err
	}
	return printList(a, results, []string{"JOB", "PUBLIC SINCE (UTC)", "AUTHOR", "TITLE"}, func(r userapi.PublicResult) []string {
		return []string{r.Job, timeText(r.Published), r.Author, r.Title}
	})
}
