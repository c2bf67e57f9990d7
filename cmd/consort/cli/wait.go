package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	codeprogress "consort/shared/progress"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func (a *App) waitCommand() *cobra.Command {
	var timeout string
	var f jobFilter
	cmd := command("wait ID...", "Wait until jobs have ended",
		`Wait until the jobs have ended, and show the phase, site and reason of each. Ctrl-C ends only the wait; the jobs
continue.

Exit status:
  0  all jobs are COMPLETED
  1  a job is HELD and needs you to run or abort it, or it is ARCHIVED
  3  a job ended in ERROR
  4  a job was ABORTED
  5  the time-out was reached`,
		`  consort job wait j01ke5nz
  consort job wait --label night-42
  consort job wait j01ke5nz j01ke5p0 --timeout 2h -o json`,
		f.idsOrFilters, func(cmd *cobra.Command, args []string) error {
			var limit time.Duration
			if err := flagDuration(cmd, "timeout", timeout, &limit); err != nil {
				return err
			}
			return a.waitForJobs(cmd, &f, args, limit)
		})
	cmd.Flags().StringVar(&timeout, "timeout", "", "stop waiting after this `time`, such as 90s, 10m, 2h")
	a.acceptFilters(cmd, &f)
	return cmd
}

func (a *App) waitForJobs(cmd *cobra.Command, f *jobFilter, args []string, limit time.Duration) error {
	ctx := cmd.Context()
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()

	found, err := a.selectJobs(cmd, c, f, args, jobSelection{verb: "wait for"})
	if err != nil || f.dryRun {
		return err
	}

	var ended []*userapi.Job
	var worst error
	limited, cancel := withOptionalTimeout(ctx, limit)
	defer cancel()
	for _, job := range found {
		err := a.waitForJob(limited, c, job.Ref(), limit)
		if s := exitStatus(err); s == exitTimeout || s == exitInterrupted || s == exitUnreachable || s == exitAuth {
			return err
		}
		if err != nil {
			worst = joinByStatus(worst, err)
		}
		job, err := c.Job(ctx, job.ID)
		if err != nil {
			return err
		}
		if ended = append(ended, job); a.output != jsonFormat {
			fmt.Fprintf(a.Out, "%s  %s\n", safeLine(job.ID), safeLine(job.Phase))
		}
	}
	if a.output == jsonFormat {
		return errors.Join(a.printJSON(ended), worst)
	}
	return worst
}

// joinByStatus joins the errors of several jobs. The most serious one comes first, as it decides the exit status.
func joinByStatus(a, b error) error {
	rank := map[int]int{exitOK: 0, exitFailure: 1, exitJobAborted: 2, exitJobError: 3}
	switch {
	case a == nil:
		return b
	case rank[exitStatus(b)] > rank[exitStatus(a)]:
		return errors.Join(b, a)
	}
	return errors.Join(a, b)
}

// withOptionalTimeout is context.WithTimeout, but limit 0 means no limit.
func withOptionalTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, limit)
}

// waitForJob waits for one job and shows its progress. limit is the time-out of ctx, for the message.
func (a *App) waitForJob(ctx context.Context, c *userapi.Client, job userapi.Ref, limit time.Duration) error {
	doc, err := a.waitWithProgress(ctx, c, job)
	if err != nil {
		return waitError(err, "job", job.ID, limit)
	}
	if doc.Info != nil {
		a.warnNotes(job.ID, doc.Info.Notes)
	}
	return phaseError(doc, job.ID)
}

func (a *App) waitWithProgress(ctx context.Context, c *userapi.Client, job userapi.Ref) (*uws.Job, error) {
	options := userapi.WaitOptions{}
	if !a.quiet {
		p := a.newProgress(job.ID)
		defer p.stop()
		options.Update, options.Trouble = p.showJob, p.showOutage
		if p.rewrites {
			options.Every = 2 * time.Second // site, reason and progress may change within a phase
		}
	}
	return c.Wait(ctx, job, options)
}

// waitError explains why the wait for a job or a sweep has ended early. kind is "job" or "sweep".
func waitError(err error, kind, id string, limit time.Duration) error {
	resume := "Wait again with: consort " + kind + " wait " + id
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		text := fmt.Sprintf("%s %s has not ended within %s; it continues", kind, id, config.Duration(limit))
		return &advice{&statusError{exitTimeout, text, err}, resume}
	case errors.Is(err, context.Canceled):
		return &advice{&statusError{exitInterrupted, "stopped waiting; " + kind + " " + id + " continues", err}, resume}
	case userapi.IsNotFound(err):
		return fmt.Errorf("%s %s was deleted: %w", kind, id, err)
	}
	return &advice{err, "The " + kind + " continues. " + resume}
}

// phaseError returns nil if the job is COMPLETED, or an error with the exit status for its phase.
func phaseError(doc *uws.Job, id string) error {
	why := ""
	switch {
	case doc.Error != nil && doc.Error.Message != "":
		why = ": " + doc.Error.Message
	case doc.Info != nil && doc.Info.Reason != "":
		why = ": " + doc.Info.Reason
	}
	switch doc.Phase {
	case uws.Completed:
		return nil
	case uws.Error:
		return &advice{
			&statusError{status: exitJobError, message: "job " + id + " ended in ERROR" + why},
			"See its error messages with: consort job logs --stderr " + id,
		}
	case uws.Aborted:
		return &statusError{status: exitJobAborted, message: "job " + id + " was ABORTED" + why}
	case uws.Held:
		return &advice{
			&statusError{status: exitFailure, message: "job " + id + " is HELD" + why},
			fmt.Sprintf("Run it again with: consort job run %s\nOr abort it with: consort job abort %s", id, id),
		}
	}
	return &statusError{status: exitFailure, message: fmt.Sprintf("job %s is %s%s", id, doc.Phase, why)}
}

// progressBar returns what a code reports as one line; it is empty without a report.
func progressBar(p userapi.Progress) string { return codeprogress.Report(p).Bar() }

// progress shows the state of a job while the user waits. On a terminal it rewrites one line; elsewhere it prints a
// line for each change of phase.
type progress struct {
	w        io.Writer
	id       string
	rewrites bool
	width    func() int
	now      func() time.Time

	mu         sync.Mutex
	doc        *uws.Job
	outage     error
	shownPhase string // phase that was printed last, where the line is not rewritten
	done       chan struct{}
	ticking    sync.WaitGroup
}

func (a *App) newProgress(id string) *progress {
	p := &progress{w: a.Err, id: id, rewrites: canRewrite(a.Err), now: time.Now, done: make(chan struct{})}
	p.width = func() int { return a.terminalWidth(a.Err) }
	if p.rewrites {
		p.ticking.Go(p.tick)
	}
	return p
}

// tick rewrites the line every second, so that the elapsed time is correct.
func (p *progress) tick() {
	every := time.NewTicker(time.Second)
	defer every.Stop()
	for {
		select {
		case <-p.done:
			return
		case <-every.C:
			p.mu.Lock()
			p.draw()
			p.mu.Unlock()
		}
	}
}

// stop ends the line.
func (p *progress) stop() {
	close(p.done)
	p.ticking.Wait()
	if p.rewrites && p.doc != nil {
		fmt.Fprintln(p.w)
	}
}

func (p *progress) showJob(doc *uws.Job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.doc, p.outage = doc, nil
	if p.rewrites {
		p.draw()
		return
	}
	if phase := string(doc.Phase); phase != p.shownPhase {
		p.shownPhase = phase
		fmt.Fprintln(p.w, p.line())
	}
}

func (p *progress) showOutage(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rewrites {
		p.outage = err
		p.draw()
		return
	}
	if p.shownPhase != "" {
		p.shownPhase = "" // so that the phase is printed again when the server is back
		fmt.Fprintf(p.w, "%s  %s; retrying\n", p.id, safeLine(err.Error()))
	}
}

// draw rewrites the line.
func (p *progress) draw() {
	if p.doc != nil {
		fmt.Fprintf(p.w, "\r\x1b[K%s", truncate(p.line(), p.width()-1))
	}
}

func (p *progress) line() string {
	parts := []string{p.id, string(p.doc.Phase), p.elapsed()}
	if i := p.doc.Info; i != nil {
		parts = append(parts, i.Progress.Bar())
		if i.Site != "" {
			parts = append(parts, "at "+i.Site)
		}
		if i.Attempt != "" && !p.doc.Phase.Final() {
			parts = append(parts, i.Attempt)
		}
		parts = append(parts, i.Reason)
		if !i.SiteUnreachableSince.IsZero() {
			parts = append(parts, "site unreachable since "+timeText(i.SiteUnreachableSince)+" UTC")
		}
	}
	if p.doc.Phase == uws.Pending {
		parts = append(parts, "this is a draft; start it with: consort job run "+p.id)
	}
	if p.outage != nil {
		parts = append(parts, p.outage.Error()+"; retrying")
	}

	return progressLine(parts)
}

// progressLine joins the parts that are not empty.
func progressLine(parts []string) string {
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	return safeLine(strings.Join(parts, "  "))
}

// elapsed returns how long the job has run; before it runs, how long ago it was created.
func (p *progress) elapsed() string {
	from, to := p.doc.CreationTime, p.now()
	if !p.doc.StartTime.IsZero() {
		from = p.doc.StartTime
	}
	if !p.doc.EndTime.IsZero() {
		to = p.doc.EndTime
	}
	if from.IsZero() {
		return ""
	}
	return max(to.Sub(from), 0).Truncate(time.Second).String()
}
