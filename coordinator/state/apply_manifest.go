package state

import (
	"bytes"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// maxParts is the greatest number of parts of a manifest.
const maxParts = 1 << 16

// stageManifest stores one part of an attempt's manifest. Its files become results only with the commit.
func (t *tx) stageManifest(c *command.StageManifest) *command.Result {
	j, a, refusal := t.findOrResumeAttempt(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if !a.isOpen() || c.Epoch != j.Epoch || isArchived(j) || j.Deleted {
		return refuseEnded(j, c.Epoch)
	}
	if c.Part < 0 || c.Part >= maxParts || len(c.Files) == 0 || len(c.Files) > command.MaxManifestPart {
		return refuseJob(j, command.Result_INVALID, "a manifest has parts 0 to %d of 1 to %d files",
			maxParts-1, command.MaxManifestPart)
	}
	for _, f := range c.Files {
		if !f.IsFolder() && (!ids.ValidSHA256(f.Sha256) || f.Size < 0) {
			return refuseJob(j, command.Result_INVALID, "file %.256q: its SHA-256 or size is malformed", f.Path)
		}
	}

	t.countReplacedPart(a, c)
	if t.storePart(c.Job, c.Epoch, c.Part, c.Files) {
		a.Parts++
		t.put(keyAttempt(c.Job, c.Epoch), a)
	}
	return jobResult(j)
}

// storePart stores a part of a manifest with the references to its files, and reports whether its number is new.
func (t *tx) storePart(job string, epoch uint64, part int32, files []*command.File) (isNew bool) {
	k, hash := keyPartHash(job, epoch, part), command.PartHash(files)
	oldHash, replaces := t.getBytes(k)
	if replaces && bytes.Equal(oldHash, hash) {
		return false // repeated
	}
	if replaces { // the references of the old part stay until a purge
		t.removeFileOccurrences(job, epoch, part)
	}

	t.putBytes(k, hash)
	t.put(keyPart(job, epoch, part), &ManifestPart{Files: files})
	h := jobHolder(job, epoch)
	for _, f := range files {
		if !f.IsFolder() {
			t.addReferenceAt(h, f.Sha256, f.Size, f.Stayed)
		}
	}
	t.addFileOccurrences(job, epoch, part, files)
	return !replaces
}

// publishResults makes the staged outputs of an attempt the job's results.
func (t *tx) publishResults(j *Job, a *Attempt, m *command.Manifest, incomplete bool) {
	t.put(keyResults(j.Id), &Results{
		Epoch: a.Epoch, Parts: m.GetParts(), Outputs: m.GetOutputs(), Values: m.GetValues(), ValueNotes: m.GetValueNotes(),
	})
	j.ResultsEpoch, j.Incomplete, j.ResultWords = a.Epoch, incomplete, resultWords(m.GetOutputs())
	j.ResultWords = append(j.ResultWords, t.outputWords(j)...)
	j.ResultBytes = outputBytes(m.GetOutputs())
}

// publishIncomplete makes the outputs of an attempt that did not complete the results of its job, marked as incomplete.
// It does so only if the job has ended without results.
func (t *tx) publishIncomplete(j *Job, a *Attempt, m *command.Manifest) {
	if m.GetParts() > 0 && isFinal(j) && !isArchived(j) && !j.Deleted && j.ResultsEpoch == 0 {
		t.publishResults(j, a, m, true)
	}
}

// checkManifest refuses a manifest that differs from the staged parts.
func (t *tx) checkManifest(j *Job, a *Attempt, m *command.Manifest) *command.Result {
	var hashes [][]byte
	for part := range m.GetParts() {
		hash, ok := t.getBytes(keyPartHash(a.Job, a.Epoch, part))
		if !ok {
			return refuseJob(j, command.Result_INCOMPLETE, "part %d of the manifest is missing", part)
		}
		hashes = append(hashes, hash)
	}
	if !bytes.Equal(command.ManifestHash(hashes), m.GetHash()) {
		return refuseJob(j, command.Result_INCOMPLETE, "the hash of the manifest differs from that of the staged parts")
	}
	return t.checkOwnResults(j, a, m)
}
