package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/status"
	"consort/shared/config"
)

func statusCommand() *cobra.Command {
	var configFile, output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show what runs here, and for whom",
		Long: `Show whether the agent is running, when it last reached the coordinators, and, if
it accepts no jobs, the reason. The command also lists all jobs at this
site, with their owners and batch job ids.

If the agent is not running, the list shows the jobs as they were when the agent
stopped. Those jobs continue.`,
		Example: "  consort-agent status\n  consort-agent status -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkOutput(output); err != nil {
				return err
			}
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			s, err := status.Read(cfg.State)
			if errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("the agent has not run yet; start it with: consort-agent run --config %s", configFile)
			}
			if err != nil {
				return err
			}
			if output == formatJSON {
				return printJSON(cmd.OutOrStdout(), s)
			}
			return printStatus(cmd.OutOrStdout(), s)
		},
	}
	addConfigFlag(cmd, &configFile)
	addOutputFlag(cmd, &output)
	return cmd
}

func printStatus(out io.Writer, s *status.Status) error {
	state := fmt.Sprintf("running since %s on %s, process %d", timeText(s.Started), s.Host, s.PID)
	if !s.Running {
		state = fmt.Sprintf("not running; last seen %s on %s", timeText(s.Updated), s.Host)
	}
	accepts := "yes"
	if s.Problem != "" || s.Drained {
		accepts = "no"
	}
	if s.Problem != "" {
		accepts += ", " + safeLine(s.Problem)
	}

	fmt.Fprintf(out, "site          %s\nagent         %s, version %s\nlast contact  %s\nnew jobs      %s\n"+
		"free slots    %d of %d (%s)\n", s.Site, state, s.Version, timeText(s.LastContact), accepts, s.FreeSlots, s.Slots,
		s.BatchSystem)
	if s.Running {
		for _, q := range s.Queues {
			fmt.Fprintf(out, "batch queue   %s\n", safeLine(q.State+": "+q.Text))
		}
	}
	for _, r := range s.BlockedRules {
		fmt.Fprintf(out, "rule %-8d no jobs, %s\n", r.Rule, safeLine(r.Problem))
	}
	for _, n := range s.SuspectedNodes {
		fmt.Fprintf(out, "node          %s may be broken: %s\n", safeLine(n.Node), safeLine(n.Details()))
	}
	if s.StayingResults > 0 {
		fmt.Fprintf(out, "results       %d stay here and take %s; %d of them are lost\n",
			s.StayingResults, config.Size(s.StayingBytes).Text(), s.LostResults)
	}
	if s.Unprotected != "" {
		fmt.Fprintf(out, "protection    none: jobs can %s; run consort-agent doctor\n", safeLine(s.Unprotected))
	}
	if len(s.Jobs) == 0 {
		_, err := fmt.Fprintln(out, "jobs          none")
		return err
	}

	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nJOB\tATTEMPT\tSTAGE\tSINCE (UTC)\tOWNER\tDEFINITION\tBATCH ID")
	for _, j := range s.Jobs {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s %s\t%s\n", j.Job, j.Epoch, j.Stage, timeText(j.Since), safeLine(j.Owner),
			safeLine(j.Definition), safeLine(j.Version), safeLine(j.BatchID))
	}
	return w.Flush()
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return "none"
	}
	return t.UTC().Format(time.DateTime)
}

// safeLine replaces characters that could control the terminal.
func safeLine(s string) string { return strings.Map(printable, s) }

func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}
