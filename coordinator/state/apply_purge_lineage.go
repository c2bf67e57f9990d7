package state

import (
	"encoding/binary"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/prov"
)

// removeFileOccurrences removes the occurrences of a staged part before another part replaces it.
func (t *tx) removeFileOccurrences(job string, epoch uint64, part int32) {
	old := new(ManifestPart)
	t.get(keyPart(job, epoch, part), old)
	for _, f := range old.Files {
		if _, exists := t.findFileOccurrence(job, epoch, part, f); exists {
			t.delete(keyFile(job, f))
		}
	}
}

// findFileOccurrence returns the occurrence of a staged file, and whether it exists. The same file of a later attempt
// replaces it.
func (t *tx) findFileOccurrence(job string, epoch uint64, part int32, f *command.File) (*OccurrenceRecord, bool) {
	r := new(OccurrenceRecord)
	found := t.get(keyFile(job, f), r)
	return r, found && r.Kind == OccurrenceRecord_FILE && r.Epoch == epoch && r.Part == part
}

// purgeParts removes parts of manifests and the occurrences of their files, and reports whether all are removed. If
// other jobs use results of the deleted job, the occurrences of these results stay.
func (t *tx) purgeParts(j *Job, prefix key, resultsUsed bool, limit int) bool {
	left := t.keysLeft(limit)
	keys := t.storedKeys(prefix, left)
	for _, k := range keys {
		part := new(ManifestPart)
		t.get(k, part)
		tail := k[len(k)-12:] // u64:epoch u32:part
		epoch, number := keyU64(tail), int32(binary.BigEndian.Uint32(tail[8:]))
		for _, f := range part.Files {
			r, exists := t.findFileOccurrence(j.Id, epoch, number, f)
			if exists && !t.purgeFileOccurrence(j, f, r, resultsUsed, limit) || !t.purgeFormerFile(j, f.FormerId, limit) {
				return false
			}
		}
		for _, f := range part.Gone {
			if !t.purgeFormerFile(j, f.FormerId, limit) {
				return false
			}
		}
		if t.keysLeft(limit) < 1 {
			return false
		}
		t.delete(k)
	}
	return len(keys) < left
}

// purgeFileOccurrence removes the occurrence of a file. If another job uses the file, an occurrence of the result
// replaces it. It returns false if the limit does not allow that.
func (t *tx) purgeFileOccurrence(j *Job, f *command.File, r *OccurrenceRecord, resultsUsed bool, limit int) bool {
	if t.keysLeft(limit) < 2 {
		return false
	}
	t.delete(keyFile(j.Id, f))
	if !resultsUsed {
		return true
	}
	entity, _ := visibleEntity(r, t.getRecord)
	if entity == "" {
		return true
	}
	result := f.Output
	if entity != prov.ResultID(j.Id, result).Local {
		result += "/" + f.Path
	}
	if t.isResultUsed(j.Id, result, "") {
		t.put(keyOccurrence(f.Sha256, entity),
			&OccurrenceRecord{Kind: OccurrenceRecord_RESULT, Job: j.Id, Epoch: r.Epoch, Entity: entity})
	}
	return true
}

// isResultUsed reports whether a job, other than except, uses a result.
func (t *tx) isResultUsed(job, result, except string) bool {
	return t.findOtherJob(newKey(tagUsedBy).raw(job).text(result), except) != ""
}

// findOtherJob returns a job, other than except, from the keys with a prefix, which end with a job id; "" if there is
// none.
func (t *tx) findOtherJob(prefix key, except string) string {
	for _, k := range t.storedKeys(prefix, 2) {
		if id := string(k[len(k)-ids.JobLen:]); id != except {
			return id
		}
	}
	return ""
}

// purgeSearchKeys removes the search keys of a job, and reports whether all are removed.
func (t *tx) purgeSearchKeys(j *Job, limit int) bool {
	for _, k := range t.searchKeys(j) {
		if !t.has(k) {
			continue
		}
		if t.keysLeft(limit) < 1 {
			return false
		}
		t.delete(k)
	}
	return true
}

// purgeFacts removes the occurrences of an attempt's logs, and its uses of URLs. If other jobs use the results of the
// attempt, its uses stay and are copied to the spec. It returns false if the limit does not allow all changes.
func (t *tx) purgeFacts(j *Job, a *Attempt, resultsUsed bool, limit int) bool {
	for _, l := range a.GetFacts().GetLogs() {
		k := keyOccurrence(l.Sha256, logEntity(j.Id, l))
		if !t.has(k) {
			continue
		}
		if t.keysLeft(limit) < 1 {
			return false
		}
		t.delete(k)
	}
	if len(a.GetFacts().GetTransfers()) == 0 {
		return t.keysLeft(limit) > 0
	}

	spec := t.spec(j.Id)
	fetched := fetchedInputs(spec, a.Facts)
	if resultsUsed && a.Epoch == j.ResultsEpoch {
		spec.Externals = fetched
		t.put(keySpec(j.Id), spec)
		return t.keysLeft(limit) > 0
	}
	for _, e := range fetched {
		if !t.has(keyUse(e.Entity, j)) {
			continue
		}
		if t.keysLeft(limit) < 3 {
			return false
		}
		t.removeUse(j, e.Entity, e.Sha256)
	}
	return t.keysLeft(limit) > 0
}

// removeUse removes a job's use of an entity. The occurrence of an input is removed with the last job that used it.
func (t *tx) removeUse(j *Job, entity, sha string) {
	if k := keyUse(entity, j); t.has(k) {
		t.delete(k)
	}

	k, r := keyOccurrence(sha, entity), new(OccurrenceRecord)
	if !t.get(k, r) || r.Kind != OccurrenceRecord_INPUT {
		return
	}
	switch other := t.findOtherUser(entity, j.Id); {
	case other == "":
		t.delete(k)
	case r.Job == j.Id:
		r.Job = other
		t.put(k, r)
	}
}

// removeResultUse removes the use of another job's result by an input of job id. If the other job was deleted, it is
// queued for another purge, because more of it may be removed now.
func (t *tx) removeResultUse(id string, in *command.Input) {
	if !ids.ValidJob(in.FromJob) {
		return
	}
	t.delete(keyUsedBy(in.FromJob, in.FromResult, id))
	source := t.job(in.FromJob)
	if source == nil || !source.Deleted {
		return
	}
	t.putIndex(keyPurge(source.Id))
	k := keyOccurrence(t.contentOfResult(in), prov.ResultID(in.FromJob, in.FromResult).Local)
	if !t.isResultUsed(in.FromJob, in.FromResult, id) && t.has(k) {
		t.delete(k)
	}
}
