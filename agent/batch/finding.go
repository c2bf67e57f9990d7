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
