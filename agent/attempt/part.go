package attempt

import (
	"time"

	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// LeastWallTime returns the wall time that a site must allow for a lease.
func LeastWallTime(d *definition.Definition, lease *siteapi.Lease) time.Duration {
	return definition.LeastWallTime(time.Duration(lease.RunLimitSeconds)*time.Second, d.ShortestPart())
}

// notice returns how the wrapper asks the code to save its state.
func (a *Attempt) notice(r *workspace.Ready) batch.Notice {
	d := r.Bundle.Definition
	if d.Checkpoint == nil {
		return batch.Notice{}
	}
	p := r.Part
	n := batch.Notice{Signal: d.Checkpoint.Signal, Step: p.Step(), Limit: p.Limit, Downtime: a.NextDowntime()}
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
	return time.Tick(a.data.Part.Step())
}
