package state

import (
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/uws"
)

// A history can have more jobs than one command can change. So its jobs are first marked, in Job.history_of, with the id
// of the result and that of the list of jobs which the owner has confirmed. A mark counts only while a PublicResult with
// both ids is public. One small command therefore shows or hides all jobs at once, and the marks of an earlier list need
// not be removed.

const (
	// MaxPublicFiles is the greatest number of names in PublicResult.files.
	MaxPublicFiles = 100
	// maxMarks limits Job.history_of, so that a command can still write the job.
	maxMarks = 1000
	// maxListID is the greatest length of PublicResult.list.
	maxListID = 32
	// keptAfterWithdrawal is the least time, in seconds, for which the files of a withdrawn result stay.
	keptAfterWithdrawal = 30 * 24 * 3600
)

func keyPublic(job string) key           { return newKey(tagPublic).raw(job) }
func prefixPublicSweep(sweep string) key { return newKey(tagPublicSweep).raw(sweep) }

func (t *tx) publicResult(job string) *PublicResult {
	r := new(PublicResult)
	if !t.get(keyPublic(job), r) {
		return nil
	}
	return r
}

// publicResultOf returns a result with which a job is public, or nil. The job may be nil.
func (t *tx) publicResultOf(j *Job) *PublicResult {
	for _, r := range publicAmong(j.GetHistoryOf(), t.publicResult) {
		return r
	}
	return nil
}

// publicResultOfSweep returns a result with which a row of a sweep is public, or nil.
func (t *tx) publicResultOfSweep(sweep string) *PublicResult {
	for _, k := range t.storedKeys(prefixPublicSweep(sweep), math.MaxInt) {
		list, _ := t.getBytes(k)
		for _, r := range publicAmong([]string{lastID(k) + string(list)}, t.publicResult) {
			return r
		}
	}
	return nil
}

func (t *tx) markHistory(c *command.MarkHistory) *command.Result {
	result := t.job(c.Job)
	if result == nil || result.Deleted {
		return refuseNoJob(c.Job)
	}
	if c.List == "" || len(c.List) > maxListID {
		return refuse(command.Result_INVALID, "the id of the list is malformed")
	}

	mark := (&PublicResult{Job: c.Job, List: c.List}).Mark()
	for _, id := range c.History {
		j := t.job(id)
		switch {
		case j == nil || j.Deleted || j.Owner != result.Owner:
			return refuseNoJob(id)
		case slices.Contains(j.HistoryOf, mark):
			continue
		case !isFinal(j):
			return refuseJob(j, command.Result_ILLEGAL_PHASE, "job %s has not ended", id)
		case len(j.HistoryOf) >= maxMarks:
			return refuse(command.Result_TOO_LARGE, "job %s is in the history of %d results that were made public, "+
				"which is the limit; gather the results in one job, and make that job public", id, maxMarks)
		case t.isHalfFull():
			return new(command.Result)
		}

		j.HistoryOf = append(j.HistoryOf, mark)
		t.put(keyJob(id), j) // without a new version or an event: users do not see this change
		if j.Sweep != "" {
			t.putBytes(prefixPublicSweep(j.Sweep).raw(c.Job), []byte(c.List))
		}
	}
	return &command.Result{Done: true}
}

func (t *tx) publishResult(c *command.PublishResult) *command.Result {
	j := t.job(c.Job)
	switch {
	case j == nil || j.Deleted:
		return refuseNoJob(c.Job)
	case phase(j) != uws.Completed:
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "a job that is %s cannot be made public", j.Phase)
	case c.Author == "" || c.Title == "" || max(len(c.Author), len(c.Title)) > maxText:
		return refuse(command.Result_INVALID, "the author or the title is empty or too long")
	}

	r := &PublicResult{Job: c.Job, Author: c.Author, Title: c.Title, Files: c.Files, List: c.List, PublishedUs: t.now}
	if old := t.publicResult(c.Job); old != nil {
		r.PublishedUs = old.PublishedUs
		r.Files = slices.Concat(old.Files, c.Files)
	}
	r.Files = uniqueNames(r.Files)
	if len(r.Files) > MaxPublicFiles {
		return refuse(command.Result_TOO_LARGE, "a public result can name at most %d further files", MaxPublicFiles)
	}

	for _, id := range r.jobsWithFiles() {
		if refusal := t.keepPublicFiles(id, r.Mark()); refusal != nil {
			return refusal
		}
	}
	details := fmt.Sprintf("further files: %d", len(r.Files))
	t.audit(&AuditEntry{Action: "make public", Kind: "job", Name: j.Id, User: j.Owner, Details: details})
	return t.storeAccount(keyPublic(r.Job), r)
}

// keepPublicFiles ends the expiry of a job in the history of a result.
func (t *tx) keepPublicFiles(id, mark string) *command.Result {
	var j *Job
	if ids.ValidJob(id) {
		j = t.job(id)
	}
	switch {
	case !isListed(j) || !slices.Contains(j.HistoryOf, mark):
		return refuse(command.Result_NOT_FOUND, "job %.40q is not in the result's history, or its files have expired", id)
	case j.HasPublicFiles():
		return nil
	}

	after := proto.CloneOf(j)
	after.PrivateDestructionUs = new(j.DestructionUs)
	after.DestructionUs = 0
	t.saveJob(j, after)
	return nil
}

func (t *tx) withdrawResult(c *command.WithdrawResult) *command.Result {
	r := t.publicResult(c.Job)
	if !r.IsPublic() {
		return new(command.Result) // repeated
	}

	t.audit(&AuditEntry{Action: "withdraw", Kind: "job", Name: r.Job, User: t.job(r.Job).GetOwner()})
	withdrawn := &PublicResult{Job: r.Job, List: r.List, PublishedUs: r.PublishedUs, WithdrawnUs: t.now}
	stored := t.storeAccount(keyPublic(r.Job), withdrawn)
	for _, id := range r.jobsWithFiles() {
		t.releasePublicFiles(t.job(id))
	}
	return stored
}

// releasePublicFiles lets a job expire again, unless another public result has files of it.
func (t *tx) releasePublicFiles(j *Job) {
	for _, r := range publicAmong(j.HistoryOf, t.publicResult) {
		if slices.Contains(r.jobsWithFiles(), j.Id) {
			return
		}
	}

	after := proto.CloneOf(j)
	after.PrivateDestructionUs = nil
	if us := j.GetPrivateDestructionUs(); us != 0 {
		after.DestructionUs = max(us, addSeconds(t.now, keptAfterWithdrawal))
	}
	t.saveJob(j, after)
}
