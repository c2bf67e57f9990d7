package attempt

import (
	"errors"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/agent/suspect"
	"consort/shared/definition"
)

// onNode describes the job for the search for broken nodes. The caller holds mu.
func (a *Attempt) onNode(ran time.Duration) (job suspect.Job, hasOneNode bool) {
	l, where := &a.Lease, a.data.Placement
	return suspect.Job{
		ID: l.Job, Owner: l.Owner, Code: l.Definition.Name, Partition: where.Partition, Node: a.data.Facts.Node,
		Work: fmt.Sprint(l.Definition.Digest, l.Resources, where.Key()), Ran: max(0, ran),
	}, l.Resources.Nodes <= 1 && a.data.Facts.Node != ""
}

// Running returns the job while its code runs on one node.
func (a *Attempt) Running() (job suspect.Job, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.entry.Stage != journal.Running || a.job == nil || a.job.Verdict().State != batch.Running {
		return job, false
	}
	return a.onNode(time.Since(a.data.Facts.Started))
}

// judgeNode passes on what the result of checkResult says about the job's node. Limits, cancels and exit codes that
// mean wrong input say nothing, and the batch system knows of a node that has failed.
func (a *Attempt) judgeNode(end batch.Record, result error) {
	failure, failed := errors.AsType[*job.Failure](result)
	mayBeNode := failed && (end.Cause == batch.Exited || end.Cause == batch.Unknown) &&
		(failure.Class == definition.ClassDefinition || failure.Class == definition.ClassSiteTransient)
	if a.rt.Suspects == nil || result != nil && !mayBeNode {
		return
	}
	ran := time.Duration(0)
	if !end.Start.IsZero() && !end.End.IsZero() {
		ran = end.End.Sub(end.Start)
	}
	a.mu.Lock()
	job, ok := a.onNode(ran)
	a.mu.Unlock()
	if ok {
		a.rt.Suspects.Ended(job, failed)
	}
}
