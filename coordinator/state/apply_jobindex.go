package state

import "bytes"

// The job index in memory is built from the records of this file. So a start does not read the jobs that have ended.

// indexedPart returns the record of tagActive: the fields of a job that the job index has. It is nil for a job that has
// ended and has no open attempt.
func indexedPart(j *Job) []byte {
	if j == nil || isFinal(j) && !j.AttemptOpen {
		return nil
	}
	part := &Job{Phase: j.Phase, Epoch: j.Epoch, AttemptOpen: j.AttemptOpen, Site: j.Site,
		RunLimitSeconds: j.RunLimitSeconds}
	if !isFinal(j) {
		part.Owner, part.Definition, part.DefinitionVersion = j.Owner, j.Definition, j.DefinitionVersion
		part.CreatedUs, part.QueuedUs, part.PlaceUs, part.NotBeforeUs = j.CreatedUs, j.QueuedUs, j.PlaceUs, j.NotBeforeUs
		part.Priority, part.First, part.Waiting, part.Sweep = j.Priority, j.First, j.Waiting, j.Sweep
		part.LeftToSlurm = j.LeftToSlurm
	}
	return encodeRecord(part)
}

// updateIndexRecords stores what the change of a job means for the job index.
func (t *tx) updateIndexRecords(before, after *Job) {
	if part := indexedPart(after); !bytes.Equal(part, indexedPart(before)) {
		t.write(keyActive(after.Id), part) // nil deletes it
	}
	t.countEnded(before, -1)
	t.countEnded(after, 1)
}

// countEnded adds n to the number of the owner's jobs in the phase of j, if j has ended and is still in lists.
func (t *tx) countEnded(j *Job, n int64) {
	if !isListed(j) || !isFinal(j) {
		return
	}
	k, ended := keyEnded(j.Owner, j.Phase), &EndedJobs{Owner: j.Owner, Phase: j.Phase}
	t.get(k, ended)
	if ended.Count += n; ended.Count == 0 {
		t.delete(k)
		return
	}
	t.put(k, ended)
}

// isListed reports whether a job exists and is neither archived nor deleted.
func isListed(j *Job) bool { return j != nil && !j.Deleted && !isArchived(j) }
