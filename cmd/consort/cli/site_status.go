package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/userapi"
)

func (a *App) siteStatusCommand() *cobra.Command {
	return command("status [SEARCH]", "Show which sites take jobs, and which code works where",
		`Show the sites that you may use, or those whose name, title or tag contains SEARCH: their state, their planned downtimes,
and each code's test outcome: passed, failed or differs. While a code's test fails at a site, that code's jobs go to other
sites. BATCH QUEUE shows whether the cluster is free or busy, and how long jobs wait there.`,
		"  consort site status\n  consort site status meudon -o json",
		argumentCount(0, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			search, all := strings.Join(args, ""), []userapi.SiteStatus{}
			for cursor := ""; ; {
				list, err := c.SiteStatus(ctx, search, cursor)
				if err != nil {
					return err
				}
				all = append(all, list.Sites...)
				if list.Next <= cursor {
					break
				}
				cursor = list.Next
			}
			if a.output == jsonFormat {
				return a.printJSON(all)
			}
			return a.printSiteStatus(all)
		}))
}

func (a *App) printSiteStatus(all []userapi.SiteStatus) error {
	var sites, tests [][]string
	for _, s := range all {
		var slots, failures, downtime string
		if s.Total.Slots > 0 {
			slots = fmt.Sprintf("%d of %d", s.Free.Slots, s.Total.Slots)
		}
		if s.Activity != nil {
			ended, failed := s.Activity.Sums()
			failures = fmt.Sprintf("%d of %d", failed, ended)
			for _, text := range s.Activity.SuspectedNodes {
				a.notify("%s: %s", s.Name, safeLine(text))
			}
		}
		if len(s.Downtimes) > 0 {
			downtime = downtimeText(s.Downtimes[0])
		}
		sites = append(sites, []string{s.Name, s.State, slots, failures, s.Reason, downtime, queuesText(s.State, s.Queues)})
		for _, code := range s.Codes {
			outcome := cmp.Or(code.Outcome, "not tested")
			if !code.Running.IsZero() && s.State != userapi.SiteOffline {
				outcome += ", running"
			}
			if code.HasTests {
				tests = append(tests, []string{
					code.Name + "@" + code.Version, s.Name, outcome, timeText(code.Tested), code.Job, code.Message,
				})
			}
		}
	}
	heading := []string{"SITE", "STATE", "FREE SLOTS", "FAILED IN 24 H", "REASON", "NEXT DOWNTIME", "BATCH QUEUE"}
	err := a.printTable(heading, sites)
	if err != nil || len(tests) == 0 {
		return err
	}
	if _, err := fmt.Fprintln(a.Out); err != nil {
		return err
	}
	return a.printTable([]string{"CODE", "SITE", "TEST", "TESTED (UTC)", "JOB", "MESSAGE"}, tests)
}

// queuesText returns whether the batch queues of a site start jobs.
func queuesText(state string, queues []userapi.QueueStatus) string {
	if len(queues) == 0 && state == userapi.SiteOnline {
		return "unknown"
	}

	var texts []string
	for _, q := range queues {
		texts = append(texts, q.State+": "+q.Text)
	}
	return strings.Join(texts, "; ")
}

func downtimeText(d userapi.Downtime) string {
	return fmt.Sprintf("from %s to %s UTC: %s", timeText(d.Start), timeText(d.End), d.Reason)
}

func (a *App) siteTestCommand() *cobra.Command {
	return command("test NAME", "Run the tests of all codes at a site again",
		`Run the tests of all codes at a site again, for example after a repair. "consort site status" shows the outcomes.
Operators and the administrators of the site can do this.`,
		"  consort site test meudon",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).RunTests,
			"The site %s runs its tests again. See: consort site status %[1]s"))
}

func (a *App) siteDowntimeCommand() *cobra.Command {
	var start, end, reason string
	var cancel bool
	cmd := command("downtime NAME", "Plan or cancel a downtime of a site",
		`Plan a downtime for a site. Before the downtime, the site accepts only jobs whose time limit lets them finish in time.
During the downtime, it accepts none. Users see the times and the reason in advance. Times are in UTC, unless they have an
offset such as +01:00.

To change a downtime, plan it again with the same start. --cancel removes a downtime, even if it has begun. Operators and
the site's administrators can do this.`,
		`  consort site downtime meudon --start 2030-01-05T06:00 --end 2030-01-05T18:00 --reason "Upgrade of Slurm"
  consort site downtime meudon --end 2h --reason "New switch"
  consort site downtime meudon --cancel`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) (err error) {
		d := userapi.Downtime{Reason: reason}
		if d.Start, err = flagFuture(cmd, "start", start, time.Now()); err != nil {
			return err
		}
		if cancel {
			if end+reason != "" {
				return usageError(cmd, "--cancel cannot be used with --end or --reason")
			}
			if err = c.CancelDowntime(ctx, args[0], d.Start); err == nil {
				a.notify("The downtime of %s is cancelled.", args[0])
			}
			return err
		}
		if end == "" || reason == "" {
			return usageError(cmd, "a downtime needs --end and --reason")
		}
		d.Start = cmp.Or(d.Start, time.Now().Truncate(time.Minute))
		if d.End, err = flagFuture(cmd, "end", end, d.Start); err != nil {
			return err
		}
		if err = c.PlanDowntime(ctx, args[0], d); err == nil {
			a.notify("%s has a planned downtime %s", args[0], downtimeText(d))
		}
		return err
	})
	flags := cmd.Flags()
	flags.StringVar(&start, "start", "", "start `time`, or how long until the start, such as 2d (default: now)")
	flags.StringVar(&end, "end", "", "end `time`, or the downtime's length, such as 12h")
	flags.StringVar(&reason, "reason", "", "`text` that users will see")
	flags.BoolVar(&cancel, "cancel", false, "remove the downtime; if the site has several, --start chooses it")
	return cmd
}

// flagFuture reads a flag that is a time, or a duration after another time. It is zero without a text.
func flagFuture(cmd *cobra.Command, flag, text string, from time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := userapi.ParseTimeOrAge(text, from)
	if err != nil {
		return t, usageError(cmd, "--%s %s: expected a time such as 2030-01-31T12:00, or a duration such as 12h", flag, text)
	}
	if wait, err := config.ParseDuration(text); err == nil && t.Equal(from.Add(-wait.Std())) { // it was read as an age
		return from.Add(wait.Std()), nil
	}
	return t, nil
}
