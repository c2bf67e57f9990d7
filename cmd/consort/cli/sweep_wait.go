package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/sweep"
	"consort/shared/userapi"
)

func (a *App) sweepWaitCommand() *cobra.Command {
	var timeout string
	var cmd *cobra.Command
	cmd = a.sweepAction("wait NAME", "Wait until a sweep has ended",
		`Wait until all rows of a sweep have ended, and show the progress in one line. Ctrl-C ends only the wait; the sweep
continues.

Exit status:
  0  all rows are COMPLETED
  1  a job is HELD and needs you to run or abort it
  3  a row failed
  4  a row was ABORTED
  5  the time-out was reached`,
		"  consort sweep wait scan\n  consort sweep wait scan --timeout 2h -o json", 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			var limit time.Duration
			if err := flagDuration(cmd, "timeout", timeout, &limit); err != nil {
				return err
			}
			s, err := a.waitForSweep(ctx, c, args[0], limit)
			switch {
			case s == nil || !s.HasEnded():
			case a.output == jsonFormat:
				return errors.Join(a.printJSON(s), err)
			default:
				fmt.Fprintf(a.Out, "%s  %s\n", safeLine(s.Name), safeLine(s.Phase))
			}
			return err
		})
	cmd.Flags().StringVar(&timeout, "timeout", "", "stop waiting after this `time`, such as 90s, 10m, 2h")
	return cmd
}

// waitForSweep returns the last state of a sweep, and an error unless all rows have completed. limit 0 is none.
func (a *App) waitForSweep(
	ctx context.Context, c *userapi.Client, name string, limit time.Duration,
) (*userapi.Sweep, error) {
	return a.followSweep(ctx, c, name, limit, &waitProgress{})
}

// followSweep is waitForSweep with a choice of the progress.
func (a *App) followSweep(
	ctx context.Context, c *userapi.Client, name string, limit time.Duration, line *waitProgress,
) (*userapi.Sweep, error) {
	ctx, cancel := withOptionalTimeout(ctx, limit)
	defer cancel()
	line.app = a
	line.rewrites = canRewrite(a.Err)
	if line.isPassing {
		line.shownAt = time.Now()
	}
	s, err := c.WaitSweep(ctx, name, line.show)
	line.end()
	switch {
	case s == nil && ctx.Err() == nil:
		return nil, err
	case err != nil:
		return s, waitError(err, "sweep", name, limit)
	}
	a.warnAll(s.Notes)
	return s, sweepError(s, name)
}

// sweepError returns nil if all rows have completed, or an error with the exit status of the most serious ones.
func sweepError(s *userapi.Sweep, name string) error {
	c, status := s.Counts, exitFailure
	switch {
	case c.Completed == c.Rows:
		return nil
	case c.Failed > 0:
		status = exitJobError
	case c.Aborted > 0:
		status = exitJobAborted
	}

	lines := failureLines(s, name)
	if len(s.Failures) == 1 && s.Failures[0].ID == userapi.InputFailed {
		lines = append(lines, "Retry the earlier step that failed. These rows then run again automatically.")
	} else {
		lines = append(lines, "Run these rows again with: consort sweep retry "+name)
		lines = append(lines, retryAdvice(s, name)...)
	}
	text := fmt.Sprintf("sweep %s has ended: %s", s.Name, countsText(c))
	return &advice{&statusError{status: status, message: text}, strings.Join(lines, "\n")}
}

func failureLines(s *userapi.Sweep, name string) []string {
	const shown = 3
	var lines []string
	for _, f := range s.Failures[:min(len(s.Failures), shown)] {
		rows := fmt.Sprintf("%s, such as row %s", countRows(f.Rows), sweep.ShortName(f.Row))
		if f.Rows == 1 {
			rows = "row " + sweep.ShortName(f.Row)
		}
		lines = append(lines, fmt.Sprintf("  %s: %s", rows, safeLine(f.Reason)))
	}
	if len(s.Failures) > 0 {
		lines = append(lines, "See more with: consort sweep get "+name)
	}
	return lines
}

// waitProgress shows a sweep or a job while the user waits. On a terminal it rewrites one line. Elsewhere it prints a line at
// the start, at the end, and at most one a minute between them.
type waitProgress struct {
	app       *App
	rewrites  bool
	isPassing bool // the terminal's line is erased at the end, and other streams get no line at the start or the end
	shown     string
	shownAt   time.Time
}

func (p *waitProgress) show(s *userapi.Sweep, outage error) {
	parts := []string{s.Name, fmt.Sprintf("%d of %d ended", s.Counts.Ended(), s.Counts.Rows), countsText(s.Counts)}
	if left := timeLeftText(s); left != "" {
		parts = append(parts, left+" left")
	}
	if parts = append(parts, s.Reason); outage != nil {
		parts = append(parts, outage.Error()+"; retrying")
	}
	p.put(progressLine(parts), s.HasEnded())
}

func (p *waitProgress) put(line string, isLast bool) {
	switch {
	case p.app.quiet || line == p.shown:
		return
	case p.rewrites:
		fmt.Fprintf(p.app.Err, "\r\x1b[K%s", truncate(line, p.app.terminalWidth(p.app.Err)-1))
	case isLast && !p.isPassing || time.Since(p.shownAt) >= time.Minute:
		fmt.Fprintln(p.app.Err, line)
	default:
		return
	}
	p.shown, p.shownAt = line, time.Now()
}

func (p *waitProgress) end() {
	switch {
	case !p.rewrites || p.shown == "":
	case p.isPassing:
		fmt.Fprint(p.app.Err, "\r\x1b[K")
		p.shown = ""
	default:
		fmt.Fprintln(p.app.Err)
	}
}
