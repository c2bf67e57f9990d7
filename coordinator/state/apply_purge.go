package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// purge removes data that is not needed any more, a limited number of keys at a time:
//
//   - the staged manifests of attempts without results, except the checkpoint from which the job continues
//   - of an archived job also the references to its files
//   - of a deleted job everything except a small Job record; if other jobs use its results, also what their provenance
//     needs
//
// What can be removed depends only on what is stored, so the command can be repeated at any time.
func (t *tx) purge(c *command.Purge) *command.Result {
	limit := max(clampLimit(c.Limit, maxKeys/2), 64) // with fewer keys a purge might never finish
	done := true
	r := t.forJobs(c.Ids, func(j *Job) { done = done && t.purgeJob(j, limit) })
	r.Done = done
	return r
}

// purgeJob removes data of one job, and reports whether all are removed.
func (t *tx) purgeJob(j *Job, limit int) bool {
	done := t.purgeAttempts(j, limit)
	if done && (j.Deleted || isArchived(j)) {
		done = t.purgeFiles(j, limit)
		t.reportEndOfStays(j)
	}
	if done && j.Deleted {
		done = t.purgeRecords(j, limit)
	}
	if done {
		t.delete(keyPurge(j.Id))
		t.reviewScript(j.Definition, j.DefinitionVersion)
	}
	return done
}

// keysLeft returns how many more keys the purge may write.
func (t *tx) keysLeft(limit int) int { return limit - len(t.writeOrder) }

// purgeAttempts removes the staged manifests of attempts that ended without results, and the references to their files.
func (t *tx) purgeAttempts(j *Job, limit int) bool {
	last := j.Epoch
	if j.AttemptOpen && !isArchived(j) && !j.Deleted {
		last-- // its outputs may still become results
	}
	before, after := j, proto.CloneOf(j)
	for after.PurgedEpoch < last {
		epoch := after.PurgedEpoch + 1
		if epoch != j.ResultsEpoch && epoch != j.Checkpoint.GetEpoch() {
			done := t.purgeParts(j, newKey(tagPart).attempt(j.Id, epoch), false, limit) &&
				t.purgePrefix(newKey(tagPartHash).attempt(j.Id, epoch), limit) &&
				t.purgeReferences(jobHolder(j.Id, epoch), nil, limit)
			if !done {
				break
			}
		}
		after.PurgedEpoch = epoch
	}
	if after.PurgedEpoch != before.PurgedEpoch {
		t.put(keyJob(j.Id), after) // without a new version or an event: users do not see this change
		j.PurgedEpoch = after.PurgedEpoch
	}
	return after.PurgedEpoch == last
}

// purgeFiles removes the references to inputs, outputs and logs. An archived job keeps the files of its record.
func (t *tx) purgeFiles(j *Job, limit int) bool {
	var keep []reference
	if !j.Deleted {
		keep = t.filesOfRecord(j)
	}
	return t.purgeReferences(holder(newKey(holderJob).raw(j.Id)), keep, limit) &&
		t.purgeReferences(holder(newKey(holderLogs).raw(j.Id)), keep, limit)
}

// reference is the reference of a holder to a file.
type reference struct {
	holder holder
	sha    string
}

// logProvenance is the name of the log with the provenance that the code itself wrote.
const logProvenance = "provenance"

// filesOfRecord returns the few files that belong to a job's record, not to its data: files with parameter values, and
// the provenance that the code or another system wrote.
func (t *tx) filesOfRecord(j *Job) []reference {
	var files []reference
	spec, a := new(Spec), new(Attempt)
	if t.get(keySpec(j.Id), spec) {
		for _, in := range spec.Inputs {
			if in.Source == command.Input_PARAMETERS {
				files = append(files, reference{jobHolder(j.Id, 0), in.Sha256})
			}
		}
		for _, l := range spec.FormerLogs {
			if IsFormerProvenance(l) || j.HasLogs() {
				files = append(files, reference{logHolder(j.Id, 0), l.Sha256})
			}
		}
	}
	if t.get(keyAttempt(j.Id, j.Epoch), a) {
		for _, l := range a.GetFacts().GetLogs() {
			if l.Name == logProvenance {
				files = append(files, reference{logHolder(j.Id, j.Epoch), l.Sha256})
			}
		}
	}
	return files
}

// purgePrefix deletes the keys with a prefix, and reports whether all are deleted.
func (t *tx) purgePrefix(prefix key, limit int) bool {
	left := t.keysLeft(limit)
	keys := t.storedKeys(prefix, left)
	for _, k := range keys {
		t.delete(k)
	}
	return len(keys) < left
}

// purgeReferences removes the references of all holders with a prefix, except those in keep, and reports whether all
// are removed.
func (t *tx) purgeReferences(prefix holder, keep []reference, limit int) bool {
	const keysPerReference = 4
	left := t.keysLeft(limit) / keysPerReference
	keys := t.storedKeys(newKey(tagReferenceOf).raw(string(prefix)), left)
	for _, k := range keys {
		ref := reference{holder(k[1 : len(k)-32]), hexSHA(k[len(k)-32:])}
		if !slices.Contains(keep, ref) {
			t.removeReference(ref.holder, ref.sha)
		}
	}
	return len(keys) < left
}

// purgeRecords removes the records of a deleted job. The references to its files were removed before.
func (t *tx) purgeRecords(j *Job, limit int) bool {
	resultsUsed := t.areResultsUsed(j)
	done := t.purgeParts(j, newKey(tagPart).raw(j.Id), resultsUsed, limit) &&
		t.purgePrefix(newKey(tagPartHash).raw(j.Id), limit) &&
		t.purgePrefix(newKey(tagFragment).raw(j.Id), limit) &&
		t.purgeSearchKeys(j, limit) &&
		t.purgeFormerInputs(j, limit) &&
		(resultsUsed || t.purgeGathered(j, limit)) &&
		t.purgeAttemptRecords(j, resultsUsed, limit)
	if !done {
		return false
	}

	const needed = 4*MaxInputs + 2*MaxInputs + 10 // keys written below: for inputs, for their URLs, and records
	if t.keysLeft(max(limit, 2*needed)) < needed {
		return false
	}
	t.purgeSpec(j, resultsUsed)
	t.purgeResults(j, resultsUsed)
	if !resultsUsed && !j.AttemptOpen {
		t.releaseDraft(j)
	}
	t.put(keyJob(j.Id), recordOfDeleted(j, resultsUsed))
	return true
}

// purgeAttemptRecords removes the attempts of a deleted job. It keeps site and times of an open attempt until that is
// closed, and of the attempt whose results other jobs use.
func (t *tx) purgeAttemptRecords(j *Job, resultsUsed bool, limit int) bool {
	left := t.keysLeft(limit)
	keys := t.storedKeys(newKey(tagAttempt).raw(j.Id), left)
	for _, k := range keys {
		a := new(Attempt)
		if !t.get(k, a) {
			continue
		}
		if !t.purgeFacts(j, a, resultsUsed, limit) {
			return false
		}
		if a.isOpen() && j.AttemptOpen || resultsUsed && a.Epoch == j.ResultsEpoch {
			t.put(k, &Attempt{Job: a.Job, Epoch: a.Epoch, Site: a.Site, WorkFolderId: a.WorkFolderId, State: a.State,
				Cancelling: a.Cancelling, LeasedUs: a.LeasedUs, RunningUs: a.RunningUs, ClosedUs: a.ClosedUs,
				Fragment: a.Fragment})
			continue
		}
		t.delete(k)
	}
	return len(keys) < left
}

// purgeSpec removes the spec of a deleted job. If other jobs use its results, the spec stays without parameters, URLs
// and file names, so that the provenance continues to the job's own inputs.
func (t *tx) purgeSpec(j *Job, resultsUsed bool) {
	spec := new(Spec)
	if !t.get(keySpec(j.Id), spec) {
		return
	}
	if resultsUsed {
		bare := &Spec{Externals: spec.Externals}
		for _, in := range spec.Inputs {
			bare.Inputs = append(bare.Inputs, &command.Input{Name: in.Name, Source: in.Source, Sha256: in.Sha256,
				Size: in.Size, FromJob: in.FromJob, FromResult: in.FromResult, Upload: in.Upload, Folder: in.Folder,
				Gone: in.Gone})
		}
		t.put(keySpec(j.Id), bare)
		return
	}
	for _, in := range spec.Inputs {
		if entity := entityOfInput(in); entity != "" {
			t.removeUse(j, entity, in.Sha256)
		}
		if in.Source == command.Input_JOB {
			t.removeResultUse(j.Id, in)
		}
	}
	for _, e := range spec.Externals {
		t.removeUse(j, e.Entity, e.Sha256)
	}
	t.delete(keySpec(j.Id))
}

// purgeResults removes the results of a deleted job. If other jobs use them, ids, hashes and sizes stay.
func (t *tx) purgeResults(j *Job, resultsUsed bool) {
	results := new(Results)
	if !t.get(keyResults(j.Id), results) {
		return
	}
	if !resultsUsed {
		if site := siteOfStays(results.Outputs); site != "" {
			t.delete(keyStay(site, j.Id))
		}
		t.delete(keyResults(j.Id))
		return
	}
	bare := &Results{Epoch: results.Epoch}
	for _, o := range results.Outputs {
		bare.Outputs = append(bare.Outputs, &command.Output{Id: o.Id, Collection: o.Collection, Sha256: o.Sha256,
			Size: o.Size, ContentType: o.ContentType, Files: o.Files, Stay: o.Stay})
	}
	for _, o := range results.Gone {
		bare.Gone = append(bare.Gone, &command.Output{Id: o.Id, Collection: o.Collection})
	}
	t.put(keyResults(j.Id), bare)
}

// recordOfDeleted returns what always stays of a deleted job, so that its id is never used again.
func recordOfDeleted(j *Job, resultsUsed bool) *Job {
	bare := &Job{Id: j.Id, Definition: j.Definition, DefinitionVersion: j.DefinitionVersion, Digest: j.Digest,
		Phase: j.Phase, Version: j.Version, CreatedUs: j.CreatedUs, EndedUs: j.EndedUs, Deleted: true, DeletedUs: j.DeletedUs,
		Epoch: j.Epoch, AttemptOpen: j.AttemptOpen, PurgedEpoch: j.PurgedEpoch}
	if j.AttemptOpen {
		bare.Site, bare.RunLimitSeconds = j.Site, j.RunLimitSeconds // the job index has them too
	}
	if resultsUsed {
		bare.StartedUs, bare.ResultsEpoch, bare.Site = j.StartedUs, j.ResultsEpoch, j.Site
		bare.ReusedFrom = j.ReusedFrom
	}
	return bare
}
