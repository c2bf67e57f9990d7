package state

import (
	"cmp"
	"fmt"
	"time"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/prov"
)

// retract marks an entity as not to be used any more, or withdraws the mark. The mark stays when the job is deleted:
// copies of the entity, and results made from it, may exist elsewhere.
func (t *tx) retract(c *command.Retract) *command.Result {
	if len(c.Reason) > maxReason || len(t.principal) > maxText {
		return refuse(command.Result_TOO_LARGE, "the reason has more than %d bytes, or the user's name has more "+
			"than %d",
			maxReason, maxText)
	}
	old, k := new(Retraction), keyRetraction(c.Entity)
	exists := t.get(k, old)
	if c.Withdraw {
		return t.withdraw(c.Entity, exists, old)
	}

	if !ids.ValidSHA256(c.Sha256) {
		return refuse(command.Result_INVALID, "a retraction needs the SHA-256 of the file")
	}
	if exists && old.WithdrawnUs == 0 {
		return &command.Result{Message: fmt.Sprintf("%.256q was retracted at %s by %s: %s",
			c.Entity, timeText(old.TimeUs), principalText(old.By), old.Reason)}
	}
	if !c.OfProject && !t.entityExists(c.Entity, c.Sha256) {
		return refuse(command.Result_NOT_FOUND, "there is no file with the id %.256q and this SHA-256", c.Entity)
	}

	retraction := &Retraction{Entity: c.Entity, Sha256: c.Sha256, TimeUs: t.now, By: t.principal, Reason: c.Reason}
	if exists {
		retraction.Former = formerRetractions(old)
	}
	t.put(k, retraction)
	t.audit(&AuditEntry{Action: "retract", Kind: "file", Name: c.Entity, Details: c.Reason})
	return new(command.Result)
}

// maxFormer is the greatest number of withdrawn retractions that are stored for one entity.
const maxFormer = 20

// formerRetractions returns r, which was withdrawn, and the retractions before it, for the record of a new one.
func formerRetractions(r *Retraction) []*Retraction {
	list := append(r.Former, r)
	r.Former, r.Entity, r.Sha256 = nil, "", "" // the new record has them
	return list[max(len(list)-maxFormer, 0):]
}

func (t *tx) withdraw(entity string, exists bool, r *Retraction) *command.Result {
	switch {
	case !exists:
		return refuse(command.Result_NOT_FOUND, "%.256q is not retracted", entity)
	case r.WithdrawnUs != 0:
		return refuse(command.Result_NOT_FOUND, "%.256q is not retracted: %s withdrew the retraction at %s",
			entity, principalText(r.WithdrawnBy), timeText(r.WithdrawnUs))
	}
	r.WithdrawnUs, r.WithdrawnBy = t.now, t.principal
	t.put(keyRetraction(entity), r)
	t.audit(&AuditEntry{Action: "withdraw retraction", Kind: "file", Name: entity})
	return new(command.Result)
}

func timeText(us int64) string { return time.UnixMicro(us).UTC().Format(time.RFC3339) }

func principalText(principal string) string { return cmp.Or(principal, "anonymous") }

// entityExists reports whether there is an entity with this content.
func (t *tx) entityExists(entity, sha string) bool {
	r := new(OccurrenceRecord)
	if t.get(keyOccurrence(sha, entity), r) {
		if visible, _ := visibleEntity(r, t.getRecord); visible == entity {
			return true
		}
	}

	// Results have no occurrence of their own: that of a single file has another entity name (see keyFile), and a
	// collection has none.
	if len(entity) < ids.JobLen || !ids.ValidJob(entity[:ids.JobLen]) {
		return false
	}
	job, results := entity[:ids.JobLen], new(Results)
	t.get(keyResults(job), results)
	for _, o := range results.Outputs {
		if o.Sha256 == sha && prov.ResultID(job, o.Id).Local == entity {
			return true
		}
	}
	return false
}
