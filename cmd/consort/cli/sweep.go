package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

func (a *App) sweepCommand() *cobra.Command {
	return commandGroup("sweep", "Run a code for many values or files, and get one table",
		`A sweep (a parameter scan or job array) runs one code many times. It has a name, values that all its jobs share, and
rows. Each row has its own values or files, and one job.

NAME is one of your sweeps. For a sweep that somebody shares with you, write OWNER:NAME.`,
		a.sweepSubmitCommand(), a.sweepListCommand(), a.sweepGetCommand(), a.sweepWaitCommand(), a.sweepRetryCommand(),
		a.sweepTableCommand(), a.sweepResultsCommand(), a.sweepAbortCommand(), a.sweepRemoveCommand(), a.sweepKeepCommand(),
		a.sweepShareCommand(), a.sweepPauseCommand(), a.sweepResumeCommand(), a.sweepLogsCommand())
}

// sweepAction makes a command whose first argument is the name of a sweep. most is the greatest number of arguments.
func (a *App) sweepAction(use, short, long, example string, most int, run clientFunc) *cobra.Command {
	cmd := command(use, short, long, example, argumentCount(1, most), a.withClient(run))
	cmd.ValidArgsFunction = a.completeFromServer(func(ctx context.Context, c *userapi.Client) ([]cobra.Completion, error) {
		list, err := c.Sweeps(ctx, "", maxPage)
		var names []cobra.Completion
		for _, s := range list.Sweeps {
			names = append(names, s.Name)
		}
		return names, err
	})
	return cmd
}

func (a *App) sweepListCommand() *cobra.Command {
	var code string
	cmd := listCommand("List sweeps", "List your sweeps and those that others share with you, the newest first.",
		"  consort sweep ls\n  consort sweep ls --definition fit.py -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error { return a.listSweeps(ctx, c, code) }))
	cmd.Flags().StringVar(&code, "definition", "", "only sweeps of this code or script, `NAME[@VERSION]`")
	return cmd
}

func allSweeps(ctx context.Context, c *userapi.Client) ([]userapi.Sweep, error) {
	all, _, err := readPagedList(0, func(cursor string, size int) ([]userapi.Sweep, string, error) {
		page, err := c.Sweeps(ctx, cmp.Or(cursor, "0"), size)
		return page.Sweeps, page.Next, err
	})
	return all, err
}

func (a *App) listSweeps(ctx context.Context, c *userapi.Client, code string) error {
	all, err := allSweeps(ctx, c)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s userapi.Sweep) bool { return code != "" && !runsCode(&s, code) })
	if a.output == jsonFormat {
		return a.printJSON(all)
	}
	if len(all) == 0 && code != "" {
		a.notify("No sweep runs %s.", code)
		return nil
	}
	if len(all) == 0 {
		a.notify("You have no sweeps. See: consort sweep submit --help")
		return nil
	}

	var rows [][]string
	for _, s := range all {
		progress := countsText(s.Counts)
		if s.Paused {
			progress = "paused; " + progress
		}
		rows = append(rows, []string{
			s.Name, a.codeText(&s), s.Phase, strconv.Itoa(s.Counts.Rows), progress, s.Owner, timeText(s.Created),
		})
	}
	return a.printTable([]string{"NAME", "CODE", "PHASE", "ROWS", "PROGRESS", "OWNER", "CREATED (UTC)"}, rows)
}

func runsCode(s *userapi.Sweep, ref string) bool {
	name, version, hasVersion := strings.Cut(ref, "@")
	hasName := name == s.Definition || script.IsMeant(s.Script, filepath.Base(name), version)
	return hasName && (!hasVersion || version == s.DefinitionVersion)
}

func countsText(c userapi.SweepCounts) string {
	var parts []string
	for _, count := range []struct {
		n    int
		word string
	}{
		{c.Completed, "completed"}, {c.Failed, "failed"}, {c.Held, "held"}, {c.Aborted, "aborted"}, {c.Running, "running"},
		{c.Waiting, "waiting"},
	} {
		if count.n > 0 {
			parts = append(parts, fmt.Sprint(count.n, " ", count.word))
		}
	}
	return strings.Join(parts, ", ")
}

func countRows(n int) string { return study.Count(n, "row") }

func (a *App) sweepGetCommand() *cobra.Command {
	return a.sweepAction("get NAME", "Show a sweep",
		"Show a sweep's progress, the values that all its rows share, and its failures, grouped by their reason.",
		"  consort sweep get scan\n  consort sweep get ada:scan -o json", 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			s, err := c.Sweep(ctx, args[0])
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(s)
			}
			err = a.printSweep(s)
			if s.Counts.Completed < s.Counts.Rows {
				for _, line := range retryAdvice(s, args[0]) {
					a.notify("%s", line)
				}
			}
			return err
		})
}

func (a *App) printSweep(s *userapi.Sweep) error {
	used := ""
	if s.CoreSeconds > 0 {
		used = roundSeconds(s.CoreSeconds)
	}
	command := ""
	if isTerminal(a.Out) {
		command = s.Command
	}
	err := a.printFacts([][2]string{
		{"Sweep", s.Name}, {"Code", a.codeText(s)}, {"Command", command},
		{"Versions", versionsText(s)}, {"Newer version", s.NewerVersion},
		{"Owner", s.Owner}, {"Phase", s.Phase}, {"Limits", sweepLimitsText(s)},
		{"Reason", s.Reason}, {"Rows", fmt.Sprint(s.Counts.Rows, ": ", countsText(s.Counts))}, {"Varies", s.Varies},
		{"Differs after retries", strings.Join(s.Differing, ", ")},
		{"Inputs from", strings.Join(s.Sources, ", ")}, {"Time left", timeLeftText(s)}, {"Core time", used},
		{"Created (UTC)", timeText(s.Created)}, {"Ended (UTC)", timeText(s.Ended)},
		{"Kept until (UTC)", timeText(s.Destruction)},
		{"Shared with users", strings.Join(s.Users, ", ")}, {"Shared with groups", strings.Join(s.Groups, ", ")},
		{"Notes", strings.Join(s.Notes, ". ")},
	})
	if err != nil {
		return err
	}

	var values, failures [][]string
	for _, v := range s.Values {
		values = append(values, []string{v.Name, valueText(v)})
	}
	for _, f := range s.Failures {
		failures = append(failures, []string{strconv.Itoa(f.Rows), "failure=" + f.ID, sharedText(f), f.Job, f.Reason})
	}
	if err := a.printSection("Values of all rows", []string{"NAME", "VALUE"}, values); err != nil {
		return err
	}
	heading := a.makeRoom([]string{"ROWS", "--where", "ALL HAVE", "FIRST JOB", "REASON"}, failures, "FIRST JOB", "--where")
	return a.printSection("Failures", heading, failures)
}

// codeText says if rows have other versions than the sweep.
func (a *App) codeText(s *userapi.Sweep) string {
	if s.HasVersions {
		return a.codeName(s.Definition, s.Script) + "@" + s.DefinitionVersion + "+others"
	}
	return a.codeName(s.Definition, s.Script) + "@" + s.DefinitionVersion
}

func versionsText(s *userapi.Sweep) string {
	var parts []string
	for _, v := range s.Versions {
		if s.HasVersions || v.Notice != "" {
			parts = append(parts,
				strings.TrimSuffix(fmt.Sprintf("%s with %s (%s)", countRows(v.Rows), v.Version, v.Notice), " ()"))
		}
	}
	return strings.Join(parts, ", ")
}

func sweepLimitsText(s *userapi.Sweep) string {
	var parts []string
	if s.Parallel > 0 {
		parts = append(parts, fmt.Sprint("--parallel ", s.Parallel))
	}
	if s.MaxFailures > 0 {
		parts = append(parts, fmt.Sprint("--max-failures ", s.MaxFailures))
	}
	return strings.Join(parts, " ")
}

func valueText(v userapi.Parameter) string {
	text := strings.TrimSpace(strings.Join(v.Values, " ") + " " + v.Unit)
	switch {
	case v.Secret:
		return "(secret)"
	case v.Default:
		return text + " (default)"
	}
	return text
}

func sharedText(f userapi.SweepFailure) string {
	var parts []string
	for _, v := range f.Shared {
		parts = append(parts, v.Name+"="+strings.Join(v.Values, " "))
	}
	if f.Site != "" {
		parts = append(parts, "site="+f.Site)
	}
	if f.Node != "" {
		parts = append(parts, "node="+f.Node)
	}
	return strings.Join(parts, " ")
}

func roundSeconds(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

func timeLeftText(s *userapi.Sweep) string {
	if s.SecondsLeft < 1 {
		return ""
	}
	return "about " + roundSeconds(s.SecondsLeft)
}

func (a *App) sweepAbortCommand() *cobra.Command {
	return a.sweepAction("abort NAME", "Stop a sweep",
		`Abort all jobs of a sweep that have not ended. Rows that have no job yet are not started. Completed rows are kept. Rows
that have failed because of earlier jobs no longer run when these jobs are retried. To continue the sweep, submit it
again, or retry it.`,
		"  consort sweep abort scan", 1, func(ctx context.Context, c *userapi.Client, args []string) error {
			if err := c.AbortSweep(ctx, args[0]); err != nil {
				return err
			}
			return a.reportSweep(ctx, c, args[0], func(s *userapi.Sweep) string {
				if !s.HasEnded() {
					return countsText(s.Counts) + "; the server is still aborting the rest"
				}
				return countsText(s.Counts)
			})
		})
}

// reportSweep shows a sweep after a change: as JSON, or by a message.
func (a *App) reportSweep(ctx context.Context, c *userapi.Client, name string, text func(*userapi.Sweep) string) error {
	s, err := c.Sweep(ctx, name)
	if err != nil {
		return err
	}
	if a.output == jsonFormat {
		return a.printJSON(s)
	}
	a.notify("Sweep %s: %s.", s.Name, text(s))
	return nil
}

func (a *App) sweepRemoveCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := a.sweepAction("rm NAME", "Delete a sweep and its jobs",
		`Delete a sweep with all its jobs, their values and their files. Running jobs are aborted. This cannot be undone.

Jobs that have used its results keep their own copies of those results, but lose a part of their history. The command
lists them first. If you have typed the command, it then asks for a confirmation.`,
		"  consort sweep rm scan", 1, func(ctx context.Context, c *userapi.Client, args []string) error {
			hasWarned, err := a.warnOfLostHistory(ctx, c, userapi.Deletion{Sweep: args[0]})
			if err != nil {
				return err
			}
			if dryRun {
				a.notify("Without --dry-run, this would delete the sweep %s and its jobs.", args[0])
				return nil
			}
			if hasWarned && !yes && a.wasTyped() {
				if err := a.confirm("Continue? [y/N] "); err != nil {
					return err
				}
			}

			s, lookupErr := c.Sweep(ctx, args[0]) // the deletion reports what matters
			if err := c.DeleteSweep(ctx, args[0]); err != nil {
				return err
			}
			if lookupErr == nil {
				a.tidyShells(ctx, c, s.ID)
			}
			a.notify("Deleted the sweep %s and its jobs.", args[0])
			return nil
		})
	cmd.Aliases = []string{"delete"}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for a confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only list the later results that would lose their history")
	return cmd
}

func (a *App) sweepKeepCommand() *cobra.Command {
	var days int
	var cmd *cobra.Command
	cmd = a.sweepAction("keep NAME", "Keep the files of a sweep longer",
		`Keep the files of all jobs of a sweep for the given number of days from now, or as long as their code allows if that
is shorter. A sweep's table is kept even after its files expire.`,
		"  consort sweep keep scan\n  consort sweep keep scan --days 90", 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			if days < 1 || days > maxKeepDays {
				return usageError(cmd, "--days must be 1 to %d", maxKeepDays)
			}
			if err := c.KeepSweep(ctx, args[0], time.Now().AddDate(0, 0, days)); err != nil {
				return err
			}
			return a.reportSweep(ctx, c, args[0], func(s *userapi.Sweep) string {
				if s.Destruction.IsZero() {
					return fmt.Sprintf("its files are kept for %d days, if its code allows that", days)
				}
				return "its files are kept until " + timeText(s.Destruction) + " UTC"
			})
		})
	cmd.Flags().Var(flagvalue.Whole(&days, 365), "days", "`number` of days from now")
	return cmd
}

func (a *App) sweepShareCommand() *cobra.Command {
	var f shareFlags
	cmd := a.sweepAction("share NAME", "Let others read a sweep",
		`Let users or groups read a sweep, its table and all its jobs, including later ones. They cannot change anything.
Without flags, show who can read the sweep. With --stop, the named users or groups lose access; --stop alone ends all
sharing.`,
		`  consort sweep share scan --user bob --group radio
  consort sweep share scan --stop --user bob
  consort sweep share scan --stop`, 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			return a.shareSweep(ctx, c, args[0], f)
		})
	flags := cmd.Flags()
	flags.StringArrayVar(&f.users, "user", nil, "share with this `user`; repeatable")
	flags.StringArrayVar(&f.groups, "group", nil, "share with this `group`; repeatable")
	flags.BoolVar(&f.stop, "stop", false, "stop sharing")
	return cmd
}

func (a *App) shareSweep(ctx context.Context, c *userapi.Client, name string, f shareFlags) error {
	s, err := c.Sweep(ctx, name)
	if err != nil {
		return err
	}
	switch {
	case f.stop && f.namesReaders():
		err = c.ShareSweep(ctx, s.ID, userapi.ChangeSharing{RemoveUsers: f.users, RemoveGroups: f.groups})
	case f.stop:
		err = c.ShareSweep(ctx, s.ID, userapi.ChangeSharing{RemoveUsers: s.Users, RemoveGroups: s.Groups})
	case f.namesReaders():
		err = c.ShareSweep(ctx, s.ID, userapi.ChangeSharing{AddUsers: f.users, AddGroups: f.groups})
	}
	if err != nil {
		return err
	}
	return a.reportSweep(ctx, c, s.ID, func(s *userapi.Sweep) string {
		readers := s.Users
		for _, group := range s.Groups {
			readers = append(readers, "the group "+group)
		}
		if len(readers) == 0 {
			return "it is not shared"
		}
		return fmt.Sprintf("%s can read it, under the name %s:%s", strings.Join(readers, ", "), s.Owner, s.Name)
	})
}
