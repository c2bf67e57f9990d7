package state

import (
	"consort/shared/ids"
	"consort/shared/uws"
)

// HasCompleted reports whether a job has completed. It may be archived.
func HasCompleted(j *Job) bool { return j.ResultsEpoch > 0 && !j.Incomplete }

// isRun reports whether a job counts as a run of its code: it has ended, and neither its user ended it nor does it have
// the results of another job or system. Other users must not depend on what a personal site reports.
func isRun(j *Job) bool {
	if ids.IsPersonal(j.Site) && !ids.IsScript(j.Definition) {
		return false
	}
	return isFinal(j) && j.ReusedFrom == "" && !j.RanElsewhere() && !j.IsTest() && (HasCompleted(j) || hasFailed(j))
}

// hasFailed reports whether a job that has ended failed or reached its run limit. It may be archived. A job that was
// HELD and then aborted has a failure too, but its user ended it.
func hasFailed(j *Job) bool { return j.OverRunLimit || j.Failure != nil && phase(j) != uws.Aborted }
