package sweeps

import (
	"consort/coordinator/state"
	"consort/shared/definition"
)

// retriedSources finds inputs that name the new job of a job that has failed. Rows that waited for the failed job follow
// the new one, so the two references are the same value. A script that runs again after a failure sends the new one.
type retriedSources struct {
	view  func(func(*state.View) error) error
	known map[[2]string]bool // by the ids of both jobs
}

// isSame reports whether now is the same result as before, of a job that has replaced only jobs that failed.
func (r *retriedSources) isSame(before, now item) bool {
	old, oldResult, oldMember, isOldJob := definition.ParseReference(before.Text).JobResult()
	job, result, member, isJob := definition.ParseReference(now.Text).JobResult()
	if !isOldJob || !isJob || result != oldResult || member != oldMember || before.SHA256 != "" || now.SHA256 != "" {
		return false
	}

	pair := [2]string{old, job}
	if _, isKnown := r.known[pair]; !isKnown {
		r.known[pair] = r.isRetry(old, job)
	}
	return r.known[pair]
}

// isRetry reports false also if a job cannot be read, such as a deleted one. The user is then asked to replace the rows.
func (r *retriedSources) isRetry(old, job string) bool {
	_ = r.view(func(v *state.View) error {
		for old != job {
			j, err := v.Job(old)
			if err != nil || j.ReplacedBy == "" || state.HasCompleted(j) {
				return err
			}
			old = j.ReplacedBy
		}
		return nil
	})
	return old == job
}
