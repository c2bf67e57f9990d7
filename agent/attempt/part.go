package attempt

import "time"

// downtimeChecks returns the times at which to call stopBeforeDowntime. There are none for a job without checkpoints.
func (a *Attempt) downtimeChecks() <-chan time.Time {
	if a.data.Part.Limit == 0 {
		return nil
	}
	return time.Tick(a.data.Part.Step())
}
