package state

import (
	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/uws"
)

// maxReuseFiles is the greatest number of files of reused results: one command must write the whole manifest.
const maxReuseFiles = 450

// reuseResults completes a new job with a copy of the results of another one. Records and references are copied, so
// either job can be deleted without the other.
func (t *tx) reuseResults(j *Job, spec *Spec, from string) *command.Result {
	old, results := t.job(from), new(Results)
	switch {
	case from == j.Id:
		return refuse(command.Result_INVALID, "a job cannot reuse its own results")
	case old == nil || old.Deleted || isArchived(old):
		return refuse(command.Result_NOT_FOUND, "job %.64q has no results, or they were deleted", from)
	case phase(old) != uws.Completed || !t.get(keyResults(from), results):
		return refuse(command.Result_ILLEGAL_PHASE, "job %s is %s: it has no results", from, old.Phase)
	case old.RanElsewhere():
		return refuse(command.Result_REFUSED, "job %s was imported, so its results are not reused", from)
	case ids.IsSiteOfOther(old.Site, j.Owner):
		return refuse(command.Result_REFUSED, "job %s ran at a personal site, so only its owner can reuse its results", from)
	case hasStays(results.Outputs):
		return refuse(command.Result_REFUSED, "results of job %s are kept at their site, so they are not reused", from)
	case !t.sameRequest(j, spec, old):
		return refuse(command.Result_REFUSED, "job %s had another request: definition, inputs and parameters must match",
			from)
	}
	if retracted, _ := findRetracted(old, t.getRecord); len(retracted) > 0 { // an error is in t.err
		return refuse(command.Result_REFUSED, "job %s used or produced a retracted file: %.256q", from, retracted[0])
	}

	const epoch = 1
	if refusal := t.copyParts(old, j.Id, epoch, results.Parts); refusal != nil {
		return refusal
	}
	if made := new(Attempt); t.get(keyAttempt(from, old.ResultsEpoch), made) {
		results.Notes = made.GetFacts().GetNotes()
		results.NoteCodes = made.GetFacts().GetNoteCodes()
	}
	results.Epoch = epoch
	t.put(keyResults(j.Id), results)
	j.ReusedFrom, j.ResultsEpoch, j.ResultWords = from, epoch, resultWords(results.Outputs)
	j.ResultWords = append(j.ResultWords, t.outputWords(j)...)
	j.QueuedUs, j.StartedUs, j.ResultBytes = t.now, t.now, outputBytes(results.Outputs)
	t.endJob(j, uws.Completed, "")
	return nil
}

// sameRequest reports whether a new job has the same definition, inputs and parameters as the old one had.
func (t *tx) sameRequest(j *Job, spec *Spec, old *Job) bool {
	a := new(Attempt)
	t.get(keyAttempt(old.Id, old.ResultsEpoch), a)
	want, known := RequestDigest(j.Digest, spec.Inputs, spec.Parameters, t.definition(j).Defaults)
	return known && string(want) == string(t.requestDigestOf(old, a.Facts))
}

// copyParts copies the manifest of another job, and adds references to its files.
func (t *tx) copyParts(old *Job, id string, epoch uint64, parts int32) *command.Result {
	h, files := jobHolder(id, epoch), 0
	for n := range parts {
		part := new(ManifestPart)
		hash, ok := t.getBytes(keyPartHash(old.Id, old.ResultsEpoch, n))
		if !t.get(keyPart(old.Id, old.ResultsEpoch, n), part) || !ok {
			return refuse(command.Result_NOT_FOUND, "part %d of the manifest of job %s was deleted", n, old.Id)
		}
		if files += len(part.Files); files > maxReuseFiles {
			return refuse(command.Result_TOO_LARGE, "job %s has more than %d result files, which is the limit for reuse",
				old.Id, maxReuseFiles)
		}
		for _, f := range part.Files {
			if f.IsFolder() {
				continue
			}
			if !t.has(keyContent(f.Sha256)) {
				return refuse(command.Result_NOT_FOUND, "the content of file %.256q of job %s was deleted", f.Path, old.Id)
			}
			t.addReference(h, f.Sha256, f.Size)
		}
		t.put(keyPart(id, epoch, n), part)
		t.putBytes(keyPartHash(id, epoch, n), hash)
		t.addFileOccurrences(id, epoch, n, part.Files)
	}
	return nil
}
