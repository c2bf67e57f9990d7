package agent

import (
	"context"
	"time"

	"consort/agent/attempt/live"
	"consort/shared/siteapi"
)

// longestSnapshot limits an answer. A transfer that nobody waits for loses its lease much earlier.
const longestSnapshot = time.Hour

// answerAboutJob answers in the background. It reports false if the agent is doing that already.
func (a *Agent) answerAboutJob(ctx context.Context, q siteapi.JobQuestion) bool {
	if _, isBegun := a.answering.LoadOrStore(q.ID, true); isBegun {
		return false
	}
	go func() { // the agent's end does not wait for a file server that hangs
		defer a.answering.Delete(q.ID)
		ctx, cancel := context.WithTimeout(ctx, longestSnapshot)
		defer cancel()

		answer, err := a.lookAtJob(ctx, q)
		if err != nil {
			answer = siteapi.JobAnswer{Problem: err.Error()}
		}
		answer.ID = q.ID
		if err := a.client.AnswerAboutJob(ctx, answer); err != nil && ctx.Err() == nil {
			a.logger.Warn("cannot answer a user's request for the files or the resource usage of a running job",
				"job", q.Attempt.Job, "error", err)
		}
	}()
	return true
}

func (a *Agent) lookAtJob(ctx context.Context, q siteapi.JobQuestion) (siteapi.JobAnswer, error) {
	at := a.findAttempt(q.Attempt)
	switch {
	case at == nil:
		return siteapi.JobAnswer{}, live.ErrNotRunning
	case q.About == siteapi.AboutUse:
		return at.CurrentUse(ctx)
	case a.cfg.HideRunningFiles:
		return siteapi.JobAnswer{Problem: "the site's administrator has turned off access to the files of running jobs"}, nil
	case q.About == siteapi.AboutSnapshot:
		return at.Live.SendSnapshot(ctx, q)
	}
	return at.Live.ListWritten(ctx, q)
}
