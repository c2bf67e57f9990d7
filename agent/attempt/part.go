package attempt

import (
	"cmp"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/agent/partrecord"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// part is the plan for an attempt of a job with checkpoints. It is zero for other jobs.
type part struct {
	Limit  time.Duration `json:"limit"`  // how long the code may run
	Notice time.Duration `json:"notice"` // as in the definition
	// End is why Limit is less than the job has left: batch.NoticeWallTime or NoticeDowntime. Empty: it is not.
	End string `json:"end,omitempty"`

	// These are only for a script.
	Number   int    `json:"number,omitempty"`   // from 1
	Progress string `json:"progress,omitempty"` // as in the record of the previous part
}

// LeastWallTime returns the wall time that a site must allow for a lease.
func LeastWallTime(d *definition.Definition, lease *siteapi.Lease) time.Duration {
	return definition.LeastWallTime(time.Duration(lease.RunLimitSeconds)*time.Second, d.ShortestPart())
}

// planPart decides for how long the code may run here: no longer than the policy and the batch system allow. Before a
// downtime, the time of one more notice is left for the upload.
func (a *Attempt) planPart(d *definition.Definition, site *job.Permission, previous *partrecord.Record) error {
	if d.Checkpoint == nil {
		return nil
	}
	p := part{Limit: time.Duration(a.Lease.RunLimitSeconds) * time.Second, Notice: d.Checkpoint.Notice.Std()}
	wall := time.Duration(a.rt.Capabilities(site.Placement).MaxSeconds) * time.Second
	if most := siteapi.Lower(wall, site.MaxDuration); most > 0 && most < p.Limit {
		p.Limit, p.End = most, batch.NoticeWallTime
	}
	if start := a.NextDowntime(); !start.IsZero() {
		if most := max(time.Until(start)-p.Notice, d.ShortestPart()).Truncate(time.Second); most < p.Limit {
			p.Limit, p.End = most, batch.NoticeDowntime
		}
	}

	if d.Script != nil {
		p.End = batch.NoticeWallTime
		p.Notice = min(p.Notice, definition.ScriptNotice(p.Limit)) // a job can ask for less time than was signed
		p.Number = 1
	}
	if previous != nil {
		p.Number = previous.Part + 1
		p.Progress = previous.Progress
	}

	a.mu.Lock()
	a.data.Part = p
	a.mu.Unlock()
	if err := batch.RequestNotice(a.Dir.Meta(), ""); err != nil {
		return job.PreparationFailure(err)
	}
	return nil
}

// step returns how often agent and wrapper look whether the code must stop.
func (p part) step() time.Duration { return min(max(p.Notice/10, time.Second), 10*time.Second) }

// isEarly reports whether a code has used less than a minute, and less than a tenth of the time that it had.
func (p part) isEarly(end batch.Record) bool {
	return !end.Start.IsZero() && !end.End.IsZero() && end.End.Sub(end.Start) < min(time.Minute, p.Limit/10)
}

// notice returns how the wrapper asks the code to save its state.
func (a *Attempt) notice(d *definition.Definition) batch.Notice {
	if d.Checkpoint == nil {
		return batch.Notice{}
	}
	p := a.data.Part
	n := batch.Notice{Signal: d.Checkpoint.Signal, Step: p.step(), Limit: p.Limit, Downtime: a.NextDowntime()}
	n.ToGroup = d.Script != nil
	n.Latest = n.Downtime.Add(-p.Notice)
	if p.End != "" {
		n.After = p.Limit - p.Notice
	}
	return n
}

// downtimeChecks returns the times at which to call stopBeforeDowntime. There are none for a job without checkpoints.
func (a *Attempt) downtimeChecks() <-chan time.Time {
	if a.data.Part.Limit == 0 {
		return nil
	}
	return time.Tick(a.data.Part.step())
}

// stopBeforeDowntime requests the notice if the code would run into a downtime: that was announced after the plan of
// the part, or the job has waited in the batch queue. It reports whether it has made the request.
func (a *Attempt) stopBeforeDowntime() bool {
	p, start := a.data.Part, a.NextDowntime()
	if start.IsZero() || a.stage() != journal.Running || time.Until(start) > 2*p.Notice ||
		a.facts().Started.Add(p.Limit).Before(start) {
		return false
	}
	err := batch.RequestNotice(a.Dir.Meta(), batch.NoticeDowntime)
	if err != nil {
		a.Logger.Warn("cannot ask a job to stop before the downtime; trying again", "error", err)
	}
	return err == nil
}

// noteSignals adds a note if the batch system keeps the signals from working as usual.
func (a *Attempt) noteSignals() {
	if batch.IgnoresTerm(a.Dir.Meta()) {
		a.Notes.Add("the code and its child processes ignore the signal TERM, because this site sends TERM to all of " +
			`them when it preempts a job. To stop a child process, use KILL, or set signal = "TERM" in [checkpoint]`)
	}
	if batch.IsUnwatched(a.Dir.Meta()) {
		a.Notes.Add("the srun step that watches for a preemption failed on the node, so if the job is preempted, the " +
			"code gets its checkpoint signal only after the grace period, and may have no time to save its state")
	}
}

// endOfPart decides whether the code has only been stopped, so that the job continues in another attempt. It returns
// a Failure of ClassStopped then, and nil if the attempt has ended like one of a job without checkpoints.
func (a *Attempt) endOfPart(end batch.Record, d *definition.Definition) error {
	if d.Checkpoint == nil || a.endedByAgent() != nil {
		return nil
	}
	if d.Script != nil {
		return a.endOfScriptPart(end)
	}
	a.noteSignals()
	notice := batch.ReadNotice(a.Dir.Meta())
	if notice == "" && a.hasStoppedItself(end, d) {
		notice = noticeOfCode
	}
	_, notStarted := batch.ReadStarted(a.Dir.Meta())
	switch {
	case notStarted != nil, end.Cause == batch.Cancelled, end.Cause == batch.OutOfMemory:
		return nil
	case end.Cause == batch.OverRunLimit && a.data.Part.End == "": // the job has no time left
		return nil
	case notice == "" && end.Succeeded() && d.Checkpoint.Exit == 0 && batch.MayBePreempted(a.Dir.Meta()):
		return a.doubtEnd(d)
	case notice == "" && end.Cause != batch.Preempted && end.Cause != batch.OverRunLimit:
		return nil
	}

	code := ""
	stopped := "stopped " + a.whyStopped(end, notice)
	if notice == noticeOfCode && end.Cause == batch.Exited && a.data.Part.isEarly(end) {
		code = siteapi.FailureEarlyStop
		stopped = siteapi.EarlyStop
	}
	exit, problem := a.endAfterNotice(end, d, notice)
	switch {
	case problem != "" && (end.Cause == batch.NodeFailed || end.Cause == batch.Unknown):
		return nil
	case problem != "":
		return job.Failf(definition.ClassStopped, "%s, without a checkpoint: %s", stopped, problem).WithCode(code)
	}

	files, leftOut, err := a.findCheckpoint(d)
	if c := d.Checkpoint; c.Exit != 0 && exit != c.Exit { // the code has finished, or has forgotten its exit code
		if len(files) > 0 {
			a.Notes.Add("the code received the signal %s and wrote a checkpoint, but exited with %d instead of %d, so "+
				"it is treated as finished", c.Signal, exit, c.Exit)
		}
		return nil
	}
	if err == nil && len(files) > 0 {
		return &job.Failure{Class: definition.ClassStopped, Code: code, Message: stopped + leftOut, HasCheckpoint: true}
	}
	if err == nil && notice == noticeOfCode && len(a.Lease.Checkpoint) == 0 { // nothing would be lost
		a.Notes.Add("the exit code %d means that the code has saved its state, but %v", exit, errNothingSaved)
		return nil
	}
	if err == nil && d.Checkpoint.Exit == 0 && a.hasAllOutputs(d) {
		a.Notes.Add("the code received the signal %s, wrote no checkpoint, and ended with all its outputs written, so "+
			"it is treated as finished",
			d.Checkpoint.Signal)
		return nil
	}
	return job.Failf(definition.ClassStopped, "%s, without a checkpoint: %v%s", stopped,
		cmp.Or(err, errNothingSaved), leftOut).WithCode(code)
}

// noticeOfCode is used as the notice of a code that has ended its part without one.
const noticeOfCode = "code"

// hasStoppedItself reports whether the code has ended with the exit code that means "saved, not finished".
func (a *Attempt) hasStoppedItself(end batch.Record, d *definition.Definition) bool {
	if d.Checkpoint.Exit == 0 || end.Cause != batch.Exited && end.Cause != batch.Preempted {
		return false
	}
	exit, err := batch.ReadExit(a.Dir.Meta())
	return err == nil && exit.Status == d.Checkpoint.Exit
}

// doubtEnd decides about a code that ends in the same way when it has saved and when it has finished, and that may have
// got the signal from Slurm. It is no part, because a code that has finished would then run again and again.
func (a *Attempt) doubtEnd(d *definition.Definition) error {
	const doubt = "squeue failed on the node, so the site cannot tell whether a preemption stopped an srun step early"
	if files, _, err := a.findCheckpoint(d); err == nil && len(files) == 0 {
		return nil
	}
	if batch.ReadSamples(a.Dir.Meta()).HasSteps {
		return job.Failf(definition.ClassSiteTransient, "%s", doubt)
	}
	a.Notes.AddAs(siteapi.NoteDoubt, "%s; the code does not seem to use srun steps, so it is treated as finished", doubt)
	return nil
}

func (a *Attempt) whyStopped(end batch.Record, notice string) string {
	if notice == batch.NoticeWallTime || notice == "" && end.Cause == batch.OverRunLimit {
		notice = a.data.Part.End
	}
	switch {
	case notice == batch.NoticeWallTime:
		return "before the end of its wall time of " + config.Duration(a.runLimit()).Text()
	case notice == batch.NoticeDowntime:
		return "before a planned downtime"
	case end.Cause == batch.Preempted:
		return "by a preemption"
	case notice == noticeOfCode:
		return "by the code itself"
	}
	return "by the batch system"
}

// endAfterNotice returns the exit code of a code that has ended by itself after the signal, and has not failed. For
// other codes, it returns why their files cannot be trusted.
func (a *Attempt) endAfterNotice(end batch.Record, d *definition.Definition, notice string) (code int, problem string) {
	c := d.Checkpoint
	exit, err := batch.ReadExit(a.Dir.Meta())
	left := batch.ReadLeftovers(a.Dir.Meta())
	switch {
	case notice == "":
		return 0, "the code was killed before it received the signal " + c.Signal
	case end.Cause == batch.OverRunLimit:
		return 0, fmt.Sprintf("the code did not end within %s after the signal %s", c.Notice.Text(), c.Signal)
	case err != nil:
		return 0, "the code was killed after the signal " + c.Signal
	case exit.Error != "":
		return 0, exit.Problem()
	case exit.Signal() != 0:
		return 0, a.exitMessage(exit.Status, d) + "; it must catch the signal " + c.Signal + ", save its state and " +
			"exit. A shell script must start its program with exec, or forward the signal"
	case d.ExitClass(exit.Status) != definition.ClassOK && (c.Exit == 0 || exit.Status != c.Exit):
		return 0, fmt.Sprintf("after the signal %s: %s", c.Signal, a.exitMessage(exit.Status, d))
	case left != nil && left.Why == "busy":
		return 0, "some of the code's processes were still writing after the code had ended"
	}
	return exit.Status, ""
}

func (a *Attempt) hasAllOutputs(d *definition.Definition) bool {
	_, missing, err := a.matchOutputs(d)
	return missing == nil && err == nil
}
