package state

import (
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// DraftLife is how long a draft without jobs is kept after it was last uploaded or used.
const DraftLife = 30 * 24 * time.Hour

// useDraft records that a new job needs its draft. Its provenance needs the draft also after the job is archived.
func (t *tx) useDraft(j *Job) {
	if t.hasSecondRelease() && ids.IsDraft(j.DefinitionVersion) {
		t.putIndex(keyDraftJob(j))
		t.keepDraft(j.Definition, j.DefinitionVersion)
	}
}

// releaseDraft records that a deleted job does not need its draft or script any more.
func (t *tx) releaseDraft(j *Job) {
	if t.hasSecondRelease() && ids.IsDraft(j.DefinitionVersion) || ids.IsScript(j.Definition) {
		t.delete(keyDraftJob(j))
	}
}

// keepDraft begins the DraftLife of a draft anew.
func (t *tx) keepDraft(name, version string) {
	if t.hasSecondRelease() {
		t.put(keyDraftUse(name, version), &DraftUse{UsedUs: t.now})
	}
}

// deleteDraft deletes a draft, and the references to its files.
func (t *tx) deleteDraft(c *command.DeleteDraft) *command.Result {
	d := new(Definition)
	switch {
	case !ids.ValidName(c.Name) || !ids.ValidStoredVersion(c.Version) || !t.get(keyDefinition(c.Name, c.Version), d):
		return refuse(command.Result_NOT_FOUND, "there is no definition %.64q@%.64q", c.Name, c.Version)
	case !d.IsDraft():
		return refuse(command.Result_REFUSED, "%s is published, and only drafts can be deleted; withdraw it", d.Ref())
	case d.WithdrawnByOperator && !c.ByOperator:
		return refuse(command.Result_STOPPED, "%s; only an operator can delete it", d.Notice())
	case t.migration().GetStep() < Migration_CONVERTED:
		return refuse(command.Result_REFUSED, "the records are being converted after an upgrade; try again in a minute")
	}

	job := t.jobOfDraft(d)
	switch expires, _ := draftEnd(d, t.getRecord); { // t.err has an error
	case c.DueUs != 0 && (expires > c.DueUs || job != nil):
		return new(command.Result)
	case job == nil:
		t.removeDraft(d)
		return new(command.Result)
	case job.Deleted && (job.AttemptOpen || t.has(keyPurge(job.Id))):
		return refuse(command.Result_CHANGED, "the deleted job %s is still being stopped or removed; try again later", job.Id)
	case job.Deleted:
		return refuse(command.Result_REFUSED, "other jobs use results of the deleted job %s, and need %s for "+
			"their provenance; delete those other jobs first", job.Id, d.Ref())
	}
	return refuse(command.Result_REFUSED, "job %s needs %s for its provenance; delete the jobs of the draft, and those "+
		"that use their results: consort job rm --definition %[2]s", job.Id, d.Ref())
}

// jobOfDraft returns a job that needs a draft, or nil. A deleted job needs it until it is purged.
func (t *tx) jobOfDraft(d *Definition) *Job {
	for _, k := range t.storedKeys(prefixDraftJobs(d.Name, d.Version), 1) {
		return t.job(string(k[len(k)-ids.JobLen:]))
	}
	return nil
}

func (t *tx) areResultsUsed(j *Job) bool {
	return len(t.storedKeys(newKey(tagUsedBy).raw(j.Id), 1)) > 0
}

func (t *tx) removeDraft(d *Definition) {
	t.delete(keyDefinition(d.Name, d.Version))
	t.delete(keyDraftUse(d.Name, d.Version))
	delete(t.batch.versions, versionKey{d.Name, d.Version})

	t.giveUpPackages(d)
	others := t.versions(d.Name)
	if d.Counted {
		t.addBytes(d.PublishedBy, 0, -UncountedBytes(d.PublishedBy, d.Files, others))
	}
	if !slices.ContainsFunc(others, func(other *Definition) bool { return other.Digest == d.Digest }) {
		for _, f := range d.Files {
			t.removeReference(definitionHolder(d.Digest), f.Sha256)
		}
	}

	n := t.name(d.Name)
	_, number := ids.SplitDraft(d.Version)
	n.DeletedDraft = max(n.DeletedDraft, int32(number))
	t.put(keyName(d.Name), n)
	t.audit(&AuditEntry{Action: "delete", Kind: "definition", Name: d.Ref()})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: d.Name})
}

// draftEnd returns when a draft without jobs expires. Drafts from before an upgrade get their whole life after it.
func draftEnd(d *Definition, read recordReader) (us int64, err error) {
	use, m := new(DraftUse), new(Migration)
	if _, err = read(keyDraftUse(d.Name, d.Version), use); err == nil {
		_, err = read(keyMigration(), m)
	}
	return max(d.PublishedUs, use.UsedUs, m.BeganUs) + DraftLife.Microseconds(), err
}

// DraftExpires returns when a version is deleted, in microseconds. It is 0 for published versions, for drafts with
// jobs, and for drafts that an operator has withdrawn.
func (v *View) DraftExpires(d *Definition) (us int64, err error) {
	if !d.IsDraft() || d.WithdrawnByOperator {
		return 0, nil
	}
	if step, err := v.MigrationStep(); err != nil || step < Migration_CONVERTED {
		return 0, err
	}
	hasJobs := false
	err = v.forEach(prefixDraftJobs(d.Name, d.Version), nil, func(*badger.Item) (bool, error) {
		hasJobs = true
		return false, nil
	})
	if err != nil || hasJobs {
		return 0, err
	}
	return draftEnd(d, func(k key, m proto.Message) (bool, error) { return readRecord(v.txn, k, m) })
}
