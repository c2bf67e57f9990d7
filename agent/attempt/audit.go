package attempt

import (
	"consort/agent/attempt/launch"
	"consort/agent/audit"
	"consort/agent/batch"
)

// auditEvent returns what the audit file has about the attempt so far.
func (a *Attempt) auditEvent() audit.Event {
	d, r := a.job.Lease.Definition, a.record()
	return audit.Event{
		Job: a.job.Lease.Job, Epoch: a.job.Lease.Epoch, Owner: a.job.Lease.Owner,
		Definition: d.Name, Version: d.Version, Digest: d.Digest,
		Rule: r.Rule, Arguments: r.Argv, BatchID: r.BatchID,
	}
}

// auditLease writes whether the site accepted the lease.
func (a *Attempt) auditLease(refused error) {
	e := a.auditEvent()
	if refused == nil {
		a.rt.Audit.Accepted(e)
		return
	}
	e.Reason = refused.Error()
	a.rt.Audit.Refused(e)
}

// auditEnd writes how the batch job ended. It does so once, even if the step is repeated.
func (a *Attempt) auditEnd(end batch.Record) {
	if a.isEndAudited {
		return
	}
	a.isEndAudited = true

	facts := a.facts()
	launch.AddRecord(&facts, end) // a cancelled job can lack the times that the batch system knows
	e := a.auditEvent()
	e.Cause, e.Reason, e.Signal = string(end.Cause), end.Reason, end.Signal
	e.CPUSeconds, e.WallSeconds = facts.Usage.CPUSeconds, facts.Usage.WallSeconds
	if end.Cause == batch.Exited && end.Signal == 0 {
		e.ExitCode = &end.ExitCode
	}
	a.rt.Audit.Ended(e)
}
