package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func addLimitFlags(cmd *cobra.Command) {
	cmd.Flags().Var(flagvalue.Whole(new(int), 0), "parallel", "run at most this `number` of rows at once; 0 removes the limit")
	cmd.Flags().Var(flagvalue.Whole(new(int), 0), "max-failures",
		"stop starting rows after this `number` of failures; 0 removes the limit")
}

// readLimitFlags leaves out the limits that the user has not given.
func readLimitFlags(cmd *cobra.Command) userapi.SweepLimits {
	read := func(name string) *int {
		n, _ := strconv.Atoi(cmd.Flags().Lookup(name).Value.String()) // the flag has checked it
		return ifGiven(cmd, name, n)
	}
	return userapi.SweepLimits{Parallel: read("parallel"), MaxFailures: read("max-failures")}
}

func (a *App) sweepPauseCommand() *cobra.Command {
	return a.sweepAction("pause NAME", "Stop starting new rows",
		`Let the running rows of a sweep finish, and start no others until "consort sweep resume". Jobs that are waiting at a
site are aborted, and their rows get new jobs when you resume. Rows at a site that is offline can still start;
the command names these sites.`,
		"  consort sweep pause scan", 1, func(ctx context.Context, c *userapi.Client, args []string) error {
			if err := c.PauseSweep(ctx, args[0]); err != nil {
				return err
			}
			return a.reportSweep(ctx, c, args[0], func(s *userapi.Sweep) string {
				a.warnAll(s.Notes)
				return "paused; " + countsText(s.Counts)
			})
		})
}

func (a *App) sweepResumeCommand() *cobra.Command {
	var cmd *cobra.Command
	cmd = a.sweepAction("resume NAME", "Continue a sweep, or change its limits",
		`Continue a sweep that is paused, or that has stopped at --max-failures. Rows that have failed or were aborted need
"consort sweep retry". The flags can also change the limits of a running sweep.`,
		"  consort sweep resume scan\n  consort sweep resume scan --parallel 20", 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			if err := c.ResumeSweep(ctx, args[0], readLimitFlags(cmd)); err != nil {
				return err
			}
			return a.reportSweep(ctx, c, args[0], func(s *userapi.Sweep) string {
				a.warnAll(s.Notes)
				for _, v := range s.Versions {
					if v.Notice != "" {
						a.notify("Warning: %s", v.Notice)
					}
				}
				if s.NewerVersion != "" && !s.HasEnded() {
					a.notify("Warning: %s", newerAdvice(s, args[0]))
				}
				return countsText(s.Counts)
			})
		})
	addLimitFlags(cmd)
	return cmd
}

func (a *App) sweepLogsCommand() *cobra.Command {
	var f logFlags
	cmd := a.sweepAction("logs NAME ROW", "Print the log of a row's job",
		`Print the log of a row's current job, as "consort job logs" does. ROW is the row's name, or the shortened name that
the table shows on a terminal.`,
		"  consort sweep logs scan 0.2\n  consort sweep logs nights night-17 --stderr", 2,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			row, err := findRow(ctx, c, args[0], args[1])
			if err != nil {
				return err
			}
			if row.Job == "" {
				return fmt.Errorf("row %s has no job: %s", row.Name, cmp.Or(row.Reason, "it has not started yet"))
			}
			if row.Phase == string(uws.Error) && !f.stderr {
				defer a.notify("The row has failed: %s. For its standard error, add --stderr.", row.Reason)
			}
			return a.printLog(ctx, c, row.Job, f)
		})
	cmd.Args = argumentCount(2, 2)
	f.add(cmd)
	return cmd
}

func findRow(ctx context.Context, c *userapi.Client, name, wanted string) (*userapi.SweepRow, error) {
	where := []string{"row=" + wanted}
	if strings.Contains(wanted, "…") {
		where = nil
	}
	var found []userapi.SweepRow
	for row, err := range c.SweepRows(ctx, name, where) {
		if err != nil {
			return nil, err
		}
		if where != nil || row.Name == wanted || sweep.ShortName(row.Name) == wanted {
			found = append(found, row)
		}
	}
	if len(found) != 1 {
		return nil, &advice{fmt.Errorf("sweep %s has %s with the name %q", name, countRows(len(found)), wanted),
			"List the row names with: consort sweep table " + name + " --columns row --to -"}
	}
	return &found[0], nil
}

func newerAdvice(s *userapi.Sweep, name string) string {
	return fmt.Sprintf("The newer version %s exists. Use it with: consort sweep retry %s --version %[1]s",
		s.NewerVersion, name)
}

// retryAdvice returns what the user can do about the rows that have not completed.
func retryAdvice(s *userapi.Sweep, name string) (lines []string) {
	for _, f := range s.Failures {
		if f.Elsewhere {
			lines = append(lines, fmt.Sprintf("%s failed, all at %s, where %d of the rows completed, so the site "+
				"may be the cause. Try another site with: consort sweep retry %s --where failure=%s --avoid-site %[2]s",
				countRows(f.Rows), f.Site, f.CompletedThere, name, f.ID))
		}
	}
	if s.NewerVersion != "" {
		lines = append(lines, newerAdvice(s, name))
	}
	if s.HasEnded() && s.Counts.Waiting > 0 {
		lines = append(lines, "The sweep has stopped at --max-failures. To run the remaining rows without "+
			"repeating the failed ones: consort sweep resume "+name)
	}
	return lines
}
