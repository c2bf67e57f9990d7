package slurm

import (
	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// WayOut tries a submit and a step. Both can be refused for the lack of an option, so it also tries the queue, which
// needs only the proof of the user.
var WayOut = batch.WayOut{
	Commands: []string{
		`id=$(sbatch --parsable --hold --output=/dev/null --wrap true) && { scancel "${id%%;*}" || :; }`,
		`srun --overlap --ntasks=1 true`,
		`squeue --noheader --jobs="$SLURM_JOB_ID"`,
	},
	Variables: []string{"SLURM_CONF", "SLURM_CONF_SERVER"},
	Refusal:   lazyregexp.New(`(?i)munge|authenticat|credential|sack|configuration source|Unable to process configuration file`),
}
