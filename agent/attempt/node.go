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
	"consort/shared/siteapi"
)

// onNode describes the job for the search for broken nodes.
func (r *record) onNode(l *siteapi.Lease, ran time.Duration) (job suspect.Job, hasOneNode bool) {
	return suspect.Job{
		ID: l.Job, Owner: l.Owner, Code: l.Definition.Name, Partition: r.Placement.Partition, Node: r.Facts.Node,
		Work: fmt.Sprint(l.Definition.Digest, l.Resources, r.Placement.Key()), Ran: max(0, ran),
	}, l.Resources.Nodes <= 1 && r.Facts.Node != ""
}

// Running returns the job while its code runs on one node.
func (a *Attempt) Running() (job suspect.Job, ok bool) {
	if followed := a.followedJob(); a.stage() != journal.Running || followed == nil || followed.Verdict().State != batch.Running {
		return job, false
	}
	return a.record().onNode(&a.job.Lease, time.Since(a.record().Facts.Started))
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
	job, ok := a.record().onNode(&a.job.Lease, ran)
	if ok {
		a.rt.Suspects.Ended(job, failed)
	}
}
