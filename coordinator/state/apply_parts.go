package state

import (
	"fmt"
	"time"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// A job with checkpoints runs in parts. An attempt that is stopped ends a part. The files of its checkpoint are its
// manifest, which no purge removes while the job continues from it.

// maxFruitlessParts is after how many parts in a row without a new checkpoint a job is held.
const maxFruitlessParts = 3

// maxEarlyStops is after how many parts in a row that the code has ended soon after their start a job is held.
const maxEarlyStops = 5

// RunLimitLeft returns the seconds of a job's run limit that its stopped parts have left: at least 1. 0: no limit.
func (j *Job) RunLimitLeft() int64 {
	if j.RunLimitSeconds == 0 || j.continuesScript() {
		return j.RunLimitSeconds
	}
	return max(1, j.RunLimitSeconds-j.StoppedPartsMs/1000)
}

// continuesScript reports whether the job has the checkpoint of a script. Each of its parts has the whole run limit.
func (j *Job) continuesScript() bool { return j.Checkpoint.GetSite() != "" }

// beginPart notes in a new attempt where it continues.
func beginPart(j *Job, a *Attempt) {
	if j.StoppedParts > 0 {
		a.Part, a.Continues, a.EarlierPartsMs = j.StoppedParts+1, j.Checkpoint.GetEpoch(), j.StoppedPartsMs
	}
}

// checkStop refuses a checkpoint that differs from the staged files. The next attempt may read all of these, but only
// the files that stop counts were checked. stop may be nil.
func (t *tx) checkStop(j *Job, a *Attempt, stop *command.Stop) *command.Result {
	c := stop.GetCheckpoint()
	if c == nil {
		return nil
	}
	if c.Epoch != a.Epoch || !ids.ValidSHA256(c.Sha256) || c.Size < 0 || stop.Manifest.GetParts() == 0 {
		return refuseJob(j, command.Result_INVALID, "the checkpoint is malformed")
	}
	if _, hasMore := t.getBytes(keyPartHash(a.Job, a.Epoch, stop.Manifest.Parts)); hasMore {
		return refuseJob(j, command.Result_INCOMPLETE, "more parts are staged than the checkpoint has")
	}
	return t.checkManifest(j, a, stop.Manifest)
}

// stopPart decides what happens to a job whose attempt was stopped: it is queued for its next part, waits for its user,
// or has used up its run limit.
func (t *tx) stopPart(j *Job, a *Attempt, saved *command.Checkpoint) {
	_, wallMs := runOf(j, a, t.now)
	j.StoppedPartsMs += max(wallMs, 1000) // so the run limit also limits the number of parts
	j.StoppedParts++
	j.FruitlessParts++
	a.Part, a.Class = j.StoppedParts, ""
	switch {
	case saved == nil:
	case saved.Sha256 == j.Checkpoint.GetSha256() && !j.continuesScript():
		a.Message = usertext.Clip(a.Message+", with the same checkpoint as before", maxReason)
	default:
		t.dropCheckpoint(j)
		j.Checkpoint, a.Checkpoint, j.FruitlessParts, j.FailedAttempts = saved, saved, 0, 0
	}

	ofAllParts := t.limitOfAllParts(j, a)
	switch {
	case ofAllParts > 0:
		t.endJob(j, uws.Aborted, fmt.Sprintf("%s of %s that its owner's account has for all parts together: part %d "+
			"could not end in time", siteapi.RunLimitPrefix, durationText(ofAllParts), a.Part+1))
		j.OverRunLimit = true
	case j.RunLimitSeconds > 0 && j.StoppedPartsMs/1000 >= j.RunLimitSeconds && !j.continuesScript():
		limit := config.Duration(time.Duration(j.RunLimitSeconds) * time.Second)
		t.endJob(j, uws.Aborted, siteapi.RunLimitPrefix+" of "+limit.Text())
		j.OverRunLimit = true
	case j.FruitlessParts >= maxFruitlessParts:
		holdJob(j, fmt.Sprintf("%d parts in a row left no new checkpoint; the last one was %s", j.FruitlessParts, a.Message))
		j.Failure = &Failure{Class: string(definition.ClassStopped), Message: j.Reason}
	case t.stopsEarlyTooOften(a):
		holdJob(j, fmt.Sprintf("the code has ended %d parts in a row by itself, each within a minute of its start; "+
			"its author should check how it uses CONSORT_PART_END", maxEarlyStops))
		j.Failure = &Failure{Class: string(definition.ClassStopped), Message: j.Reason}
	default:
		if phase(j) != uws.Queued {
			setPhase(j, uws.Queued)
			j.QueuedUs = t.now
		}
		reason := fmt.Sprintf("part %d was %s", a.Part, a.Message)
		if j.continuesScript() {
			reason += "; the script can continue only at " + j.Checkpoint.Site
		}
		j.Reason = usertext.Clip(reason, maxReason)
	}
}

// stopsEarlyTooOften reports whether an attempt completes maxEarlyStops early stops in a row. After the job was held
// for that, the count begins again.
func (t *tx) stopsEarlyTooOften(a *Attempt) bool {
	if levelOf(t.batch.meta) < command.LevelThirdRelease {
		return false
	}
	count := 0
	for a.FailureCode() == siteapi.FailureEarlyStop || a.Moved {
		if !a.Moved {
			count++
		}
		before := new(Attempt)
		if !t.get(keyAttempt(a.Job, a.Epoch-1), before) {
			break
		}
		a = before
	}
	return count > 0 && count%maxEarlyStops == 0
}

// countPartLogs adds the logs of an attempt that has ended to the bytes of a job that runs in parts. An attempt that may
// resume ends again. The caller saves the job.
func (t *tx) countPartLogs(j *Job, a *Attempt) {
	j.PartLogBytes += a.ExtraBytes
	a.ExtraBytes = 0
	if ids.IsPersonal(a.Site) { // all its logs were among these bytes
		return
	}
	if a.Part == 0 || a.MayResume || levelOf(t.batch.meta) < command.LevelThirdRelease {
		return
	}
	for _, l := range a.GetFacts().GetLogs() {
		j.PartLogBytes += l.Size
	}
}

// settleCheckpoint drops the checkpoint of a job that has ended. The checkpoint of a script becomes the job's results,
// unless the last attempt brings newer files. The caller saves the job.
func (t *tx) settleCheckpoint(j *Job) {
	if j.continuesScript() {
		if j.AttemptOpen {
			return
		}
		t.publishIncomplete(j, &Attempt{Epoch: j.Checkpoint.Epoch}, j.Checkpoint.Results)
	}
	t.dropCheckpoint(j)
}

// dropCheckpoint requests the removal of a job's checkpoint, if it has one. The caller saves the job.
func (t *tx) dropCheckpoint(j *Job) {
	if j.Checkpoint != nil {
		j.PurgedEpoch, j.Checkpoint = min(j.PurgedEpoch, j.Checkpoint.Epoch-1), nil
		t.putIndex(keyPurge(j.Id))
	}
}

// CheckpointFiles returns the files and folders of the checkpoint from which a job continues.
func (v *View) CheckpointFiles(j *Job) (files []*command.File, _ error) {
	if j.Checkpoint == nil {
		return nil, nil
	}
	for part, err := range v.ManifestParts(j.Id, j.Checkpoint.Epoch, 0) {
		if err != nil {
			return nil, err
		}
		files = append(files, part.Files...)
	}
	return files, nil
}
