package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) usageCommand() *cobra.Command {
	var q userapi.UsageQuery
	cmd := command("usage [NAME]", "Show what uses your storage, or sum core hours and energy",
		`Show how much of your limits your jobs use, the jobs with the largest files, and the jobs whose files are deleted next.
An input that several jobs use counts once, until the last of those jobs is deleted. Operators can show other users.

CORE-HOURS is your jobs' recent core time; the number is halved at the end of each week, so that old usage counts less.
While many jobs wait, users and groups that have used less get their jobs started earlier.

With --by or --code, show totals instead: jobs, failures, users, core hours, GPU hours, energy and CO2e. They include failed
attempts and deleted jobs, and are never halved. You see yourself, your groups, and the sites that you administer. With
--code, an author sees the totals of all users of that code, also by month. Totals are kept by month, so --after and
--before must be the first day of a month, in UTC.`,
		`  consort usage
  consort usage ada -o json
  consort usage --by month,code
  consort usage --code cutout
  consort usage --by group,site --after 2026-01-01 --before 2027-01-01 -o csv`,
		argumentCount(0, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			if len(q.By) > 0 {
				return a.printSums(ctx, c, q)
			}
			usage, err := c.Usage(ctx, strings.Join(args, ""))
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(usage)
			}
			heading := []string{"ID", "CODE", "SIZE", "EXPIRES (UTC)", "LABEL"}
			return errors.Join(
				a.printAccount(&usage.Account),
				a.printSection("Jobs with the largest files", heading, a.storedJobRows(usage.Largest)),
				a.printSection("Jobs that expire next", heading, a.storedJobRows(usage.Expiring)),
			)
		}))
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error { return a.checkSumFlags(cmd, &q, args) }
	a.addSumFlags(cmd, &q)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func (a *App) storedJobRows(jobs []userapi.StoredJob) [][]string {
	rows := make([][]string, len(jobs))
	for i, j := range jobs {
		rows[i] = []string{j.ID, a.codeName(j.Definition, j.Script), bytesText(j.Bytes), cmp.Or(timeText(j.Expires), "never"), j.Label}
	}
	return rows
}
