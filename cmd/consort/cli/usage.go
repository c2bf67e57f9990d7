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
	cmd := command("usage [NAME]", "Show what uses your space, and what expires next",
		`Show how much of your limits your jobs use, the jobs with the largest files, and those whose files are deleted next.
An input that several jobs use counts once, until the last of them is deleted. Operators can show other users.

CORE-HOURS is the core time of your jobs in the last weeks. At the end of each week it is halved. While many jobs wait,
those of users and groups that used less start earlier.`,
		"  consort usage\n  consort usage ada -o json",
		argumentCount(0, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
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
				a.printSection("Jobs with the largest files", heading, storedJobRows(usage.Largest)),
				a.printSection("Jobs that expire next", heading, storedJobRows(usage.Expiring)),
			)
		}))
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func storedJobRows(jobs []userapi.StoredJob) [][]string {
	rows := make([][]string, len(jobs))
	for i, j := range jobs {
		rows[i] = []string{j.ID, j.Definition, bytesText(j.Bytes), cmp.Or(timeText(j.Expires), "never"), j.Label}
	}
	return rows
}
