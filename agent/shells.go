package agent

import (
	"context"
	"time"

	"consort/shared/retry"
	"consort/shared/siteapi"
)

// This file looks after the environments that "consort sbatch" leaves for the agent; see package shellenv.

// answerForPlace answers a question that comes before each job in place.
func (a *Agent) answerForPlace(q siteapi.FileQuestion) siteapi.FileAnswer {
	answer := a.rt.Numbers.Answer(a.cfg.Site, q)
	if answer.Store == "" || a.cfg.Batch.System != systemSlurm {
		return answer
	}
	if err := a.rt.Shells.Offer(answer.Store); err != nil {
		a.logger.Warn("jobs of consort sbatch get the environment of a login instead of the shell's", "error", err)
	}
	return answer
}

func (a *Agent) pruneShells(ctx context.Context) {
	for {
		if err := a.rt.Shells.Prune(time.Now()); err != nil {
			a.logger.Warn("cannot delete the old environments of consort sbatch", "error", err)
		}
		if retry.Sleep(ctx, 24*time.Hour) != nil {
			return
		}
	}
}
