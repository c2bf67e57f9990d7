package agent

import (
	"fmt"

	"consort/agent/batch"
	"consort/agent/batch/slurm"
)

func openSlurm(a *Agent, _ string, _ *closers) (batch.System, error) {
	return slurm.New(slurm.Config{Settings: a.cfg.Batch.Slurm}), nil
}

// validateSlurm returns an error that names the key to change.
func (b Batch) validateSlurm() error {
	if key := b.Slurm.FirstKey(); key != "" && b.System != systemSlurm {
		return fmt.Errorf("batch.%s: this key is only for slurm, but batch.system is %s; remove the key", key, b.System)
	}
	if err := b.Slurm.Validate(); err != nil {
		return fmt.Errorf("batch.%w", err)
	}
	return nil
}
