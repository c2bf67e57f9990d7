package agent

import (
	"consort/agent/batch"
	"consort/agent/batch/slurm"
)

func openSlurm(*Agent, string, *closers) (batch.System, error) { return slurm.New(slurm.Config{}), nil }
