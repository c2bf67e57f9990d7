package batch

import _ "embed"

//go:embed ownsteps.sh
var ownStepsText string

// ownStepsScript returns the part of the wrapper that gives the tasks of a code's own srun time to save at the run limit.
func (p Program) ownStepsScript() string {
	if p.RunLimit == 0 || p.HasTasks || p.IsLocal {
		return ""
	}
	return ownStepsText
}
