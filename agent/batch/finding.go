package batch

import "context"

// Finding is one result of checking a batch system.
type Finding struct {
	Subject string // what was checked, such as "sbatch"
	Detail  string // what was found, such as a version
	Problem string // empty: all is well
	Fix     string // what the administrator can do about the problem
}

// Adviser is implemented by a System that has settings for how it asks for resources.
type Adviser interface {
	// Advise returns what the administrator can change so that a refused job is accepted: the file, and the line to add
	// there. It is empty if no setting is known to help. refusal is the error of the submit. Advise starts no job.
	Advise(ctx context.Context, spec Spec, refusal error) string
}

// Check looks for problems of the batch system that an administrator can correct.
func (t *Tracker) Check(ctx context.Context) []Finding { return t.system.Check(ctx) }

// Advise returns the advice of an Adviser about a refused job. Without one, it is empty.
func (t *Tracker) Advise(ctx context.Context, spec Spec, refusal error) string {
	adviser, ok := t.system.(Adviser)
	if !ok {
		return ""
	}
	spec.WallTime = t.Capacity().wallTime(spec)
	return adviser.Advise(ctx, spec, refusal)
}
