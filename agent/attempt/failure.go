package attempt

import (
	"context"

	"consort/agent/attempt/job"
	"consort/agent/journal"
	"consort/shared/definition"
)

// checkResult decides after the end of the job whether the attempt failed: by how the job ended, then by its outputs.
// If it did not, the outputs are uploaded next.
func (a *Attempt) checkResult(ctx context.Context) (err error) {
	end := a.end()
	if end == nil {
		return job.Failf(definition.ClassSiteTransient, "the site has no information on how the job ended")
	}
	e := a.ended()
	a.foundOutputs, err = a.steps.CheckResult(ctx, *a.plan(), e)
	a.keepFindings(e)
	a.judgeNode(*end, err)
	if err != nil {
		return err
	}
	return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
}
