package cli

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func (a *App) logsCommand() *cobra.Command {
	var f logFlags
	cmd := command("logs ID", "Print a job's log",
		`Print the standard output of a job, or its standard error with --stderr. With -f, continue until the job has ended.
This is the log of the newest attempt. "consort job get" lists all attempts, such as the parts of a job with checkpoints.

While a job runs, only the last MiB is available. On a terminal, colours and progress bars work, and other control
characters are printed as text.`,
		`  consort job logs j01ke5nz
  consort job logs -f --stderr j01ke5nz
  consort job logs --attempt 1 j01ke5nz
  consort job logs j01ke5nz > out.txt`,
		argumentCount(1, 1), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			job, err := a.findJob(ctx, c, args[0])
			if err != nil {
				return err
			}
			return a.printLog(ctx, c, job.ID, f)
		}))
	f.add(cmd)
	return cmd
}

type logFlags struct {
	follow, stderr bool
	attempt        uint64
	mayFillGap     func() bool // while it is true, a gap waits for the stored log
	allParts       bool        // begin with the first part of a job with checkpoints
	offset         int64       // where to begin

	onGap     func()       // replaces the messages about missing parts; may be nil
	onRestart func() error // is called before the log of a further attempt; may be nil
}

func (f *logFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&f.follow, "follow", "f", false, "continue until the job has ended")
	cmd.Flags().BoolVar(&f.stderr, "stderr", false, "print standard error instead of standard output")
	cmd.Flags().Uint64Var(&f.attempt, "attempt", 0, "print the log of the attempt with this `number`")
}

func (a *App) printLog(ctx context.Context, c *userapi.Client, job string, f logFlags) error {
	stream := "stdout"
	if f.stderr {
		stream = "stderr"
	}
	if f.attempt == 0 {
		a.mentionEarlierParts(ctx, c, job)
	}
	out, closeOut := forLog(a.Out)
	if err := a.copyLog(ctx, c, job, stream, f, out); err != nil {
		_ = closeOut() // it restores the terminal; the first error counts
		if ctx.Err() != nil {
			a.notify("Stopped following the log. The job continues.")
		}
		return err
	}
	return closeOut()
}

func (a *App) mentionEarlierParts(ctx context.Context, c *userapi.Client, id string) {
	job, err := c.Job(ctx, id)
	if err != nil { // the request for the log reports it
		return
	}
	if last := lastAttempt(job); last.Part > 1 {
		a.notify("(this is the log of part %d; for earlier parts, add --attempt with a number below %d)", last.Part, last.Epoch)
	}
}

// copyLog copies a log from its beginning. With follow, it continues until the log is complete. Attempt 0 is the newest.
func (a *App) copyLog(ctx context.Context, c *userapi.Client, id, stream string, f logFlags, out io.Writer) error {
	var (
		offset = f.offset
		epoch  uint64 // the attempt whose log is being copied
		wait   time.Duration
	)
	lastAnswer := time.Now()
	if f.follow {
		wait = 50 * time.Second
	}
	idle := retry.Backoff{First: time.Second, Max: 5 * time.Second}
	for {
		asked, waits := time.Now(), f.mayFillGap != nil && f.mayFillGap()
		chunk, err := c.AttemptLog(ctx, id, f.attempt, stream, offset, wait)
		switch {
		case err == nil:
			lastAnswer = time.Now()
		case ctx.Err() != nil:
			return err
		case f.follow && userapi.IsTemporary(err) && time.Since(lastAnswer) < userapi.DefaultOutage:
			a.notify("(%v; retrying)", err)
			if err := idle.Wait(ctx, 0); err != nil {
				return err
			}
			continue
		default:
			return err
		}

		lacksStart := f.allParts && epoch == 0 && chunk.Epoch > 1
		if lacksStart || epoch != 0 && chunk.Epoch != epoch {
			from := logFlags{attempt: epoch, offset: offset, allParts: f.allParts, onGap: f.onGap}
			if err := a.catchUp(ctx, c, id, stream, from, chunk.Epoch, out); err != nil {
				return err
			}
			if f.onRestart != nil {
				if err := f.onRestart(); err != nil {
					return err
				}
			}
			epoch, offset = chunk.Epoch, 0
			continue
		}
		epoch = chunk.Epoch
		if chunk.Offset > offset && waits {
			chunk.Data, chunk.Next = nil, offset
		} else if chunk.Offset > offset {
			a.reportGap(f, "(%s are missing: the server has only the end of this log)", bytesText(chunk.Offset-offset))
		}
		if _, err := out.Write(chunk.Data); err != nil {
			return err
		}
		offset = chunk.Next

		empty := len(chunk.Data) == 0
		if empty && (chunk.Complete || !f.follow) {
			if (f.follow || f.onGap != nil) && offset > siteapi.MaxLog/2 {
				f.attempt = epoch
				f.offset = offset
				return a.checkCutLog(ctx, c, id, stream, f)
			}
			return nil
		}
		if !empty || time.Since(asked) >= time.Second {
			idle.Reset()
			continue
		}
		if err := idle.Wait(ctx, 0); err != nil {
			return err
		}
	}
}

// catchUp copies the rest of the logs of the parts that have ended before the newest attempt, and says what has happened.
func (a *App) catchUp(ctx context.Context, c *userapi.Client, id, stream string, from logFlags, newest uint64, out io.Writer) error {
	var attempts []userapi.Attempt
	if job, err := c.Job(ctx, id); err == nil { // otherwise only the new attempt is announced
		attempts = job.Attempts
	}

	var followed userapi.Attempt
	for _, t := range attempts {
		rest := logFlags{attempt: t.Epoch, onGap: from.onGap}
		if t.Epoch == from.attempt {
			followed = t
			rest.offset = from.offset
		}
		if t.Epoch < from.attempt || t.Epoch >= newest || t.Stopped == "" {
			continue
		}

		if err := a.copyLog(ctx, c, id, stream, rest, out); err != nil {
			return err
		}
		if !from.allParts || stream == "stdout" { // consort run follows both streams
			a.notify("(part %d was %s; part %d starts)", t.Part, safeLine(t.Stopped), t.Part+1)
		}
	}

	switch {
	case from.attempt == 0 || followed.Stopped != "":
	case followed.Move != nil && from.offset == 0:
		a.notify("(the job has moved to another site)")
	default:
		a.notify("(the job was started again: attempt %d)", newest)
	}
	return nil
}

func (a *App) reportGap(f logFlags, format string, args ...any) {
	if f.onGap != nil {
		f.onGap()
		return
	}
	a.notify(format, args...)
}

// checkCutLog reports a gap if f.offset is not the end of the whole log: the stored log has other offsets after its cut
// than the growing one.
func (a *App) checkCutLog(ctx context.Context, c *userapi.Client, id, stream string, f logFlags) error {
	job, err := c.Job(ctx, id)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(job.Attempts, func(t userapi.Attempt) bool { return t.Epoch == f.attempt })
	if i < 0 {
		return nil
	}
	for _, l := range job.Attempts[i].Logs {
		if l.Name == stream && l.FullSize > max(l.Size, f.offset) {
			a.reportGap(f, "(this log has %s and was truncated, so lines may be missing above; to see both the start "+
				"and the end of the log, run the command without -f)",
				bytesText(l.FullSize))
		}
	}
	return nil
}
