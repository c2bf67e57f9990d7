package state

import (
	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/uws"
)

// HasUnseenProblem reports whether a job failed, or reached its run limit, and its owner has not seen that. A HELD job
// has a problem until its user acts.
func HasUnseenProblem(j *Job) bool {
	if j.Sweep != "" { // the sweep shows it
		return false
	}
	switch phase(j) {
	case uws.Held:
		return true
	case uws.Error:
		return !j.Seen
	case uws.Aborted:
		return !j.Seen && j.OverRunLimit
	}
	return false
}

// markSeen stores that the owner of a job has seen how it ended.
func (t *tx) markSeen(c *command.MarkSeen) *command.Result {
	j := t.job(c.Id)
	switch {
	case j == nil || j.Deleted:
		return refuseNoJob(c.Id)
	case !isFinal(j):
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "the job has not ended: it is %s", j.Phase)
	case j.Seen:
		return jobResult(j)
	}
	before, after := j, proto.CloneOf(j)
	after.Seen = true
	t.saveJob(before, after)
	return jobResult(after)
}

// UnseenProblems returns up to limit jobs of an owner for which HasUnseenProblem is true, the newest first.
func (v *View) UnseenProblems(owner string, limit int) ([]*Job, error) {
	var found []*Job
	err := v.forEach(prefixUnseen(owner), nil, func(item *badger.Item) (bool, error) {
		if len(found) >= limit {
			return false, nil
		}
		k := item.Key()
		id, _ := parseJobTail(k[len(k)-jobTail:])
		j, err := v.Job(id)
		found = append(found, j)
		return true, err
	})
	return found, err
}
