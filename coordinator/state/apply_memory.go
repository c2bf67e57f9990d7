package state

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// A job that was killed for memory can get more. Its Spec stays as it was asked; Job.RaisedMemory counts for its next
// attempts, and each Attempt has a copy. The coordinator that gets the report of the kill chooses the amount.

// ResourcesWith returns the resources of the request with the raised memory of a job or attempt, which may be nil.
func (s *Spec) ResourcesWith(raised *command.RaisedMemory) *command.Resources {
	if raised == nil {
		return s.GetResources()
	}
	r := new(command.Resources)
	proto.Merge(r, s.GetResources())
	r.MemoryBytes, r.Features = raised.Bytes, slices.Concat(r.Features, raised.Features)
	return r
}

// MemoryChange says for users why a job or attempt has more memory than was asked for. It is empty if raised is nil.
func (s *Spec) MemoryChange(raised *command.RaisedMemory) string {
	if raised == nil {
		return ""
	}
	why := "an attempt was killed for lack of memory"
	if raised.BySweep {
		why = "another row of the sweep needed that much"
	}
	return fmt.Sprintf("the memory was raised from %s to %s, because %s",
		config.Size(s.GetResources().GetMemoryBytes()).Text(), config.Size(raised.Bytes).Text(), why)
}

// retryWithMoreMemory queues a job again at once. That is no retry in the sense of Retry.Max: the memory has a limit.
func (t *tx) retryWithMoreMemory(j *Job, raised *command.RaisedMemory, message string) {
	j.RaisedMemory = raised
	t.takeMemoryOfSweep(j, t.sweep(j.Sweep))
	if phase(j) != uws.Queued {
		setPhase(j, uws.Queued)
		j.QueuedUs = t.now
	}
	j.Reason = usertext.Clip(message+"; the next attempt gets "+config.Size(j.RaisedMemory.Bytes).Text(), maxReason)
}

// takeMemoryOfSweep gives the job of a row the memory that was enough for another row, if that is more and the job
// asks for more. s may be nil. It reports whether the job has changed; the caller saves it.
func (t *tx) takeMemoryOfSweep(j *Job, s *Sweep) bool {
	enough := s.GetRaisedMemory()
	if enough == nil || j.Digest != s.Digest {
		return false
	}
	spec := t.spec(j.Id)
	if !spec.GetMoreMemory() || !s.isRaisedFor(spec) ||
		spec.ResourcesWith(j.RaisedMemory).GetMemoryBytes() >= enough.Bytes {
		return false
	}
	j.RaisedMemory = proto.CloneOf(enough)
	return true
}

// isRaisedFor reports whether the raised memory of a sweep applies to a job. Other sites may not have that much.
func (s *Sweep) isRaisedFor(spec *Spec) bool {
	return s.RaisedAt == nil || proto.Equal(s.RaisedAt, cmp.Or(spec.GetSiteChoice(), new(command.SiteChoice)))
}

// shareMemoryWithSweep stores in the sweep of a job that has completed how much memory was enough. The pass of the
// sweep gives it to the jobs that wait.
func (t *tx) shareMemoryWithSweep(j *Job) {
	if j.RaisedMemory == nil {
		return
	}
	s := t.sweep(j.Sweep)
	if !s.IsVisible() || j.Digest != s.Digest {
		return
	}
	spec := t.spec(j.Id)
	if s.isRaisedFor(spec) && j.RaisedMemory.Bytes <= s.RaisedMemory.GetBytes() {
		return
	}
	if levelOf(t.batch.meta) >= command.LevelThirdRelease {
		s.RaisedAt = cmp.Or(proto.CloneOf(spec.GetSiteChoice()), new(command.SiteChoice))
	}
	s.RaisedMemory = proto.CloneOf(j.RaisedMemory)
	s.RaisedMemory.BySweep = true
	s.restartPass()
	t.saveSweep(s)
}

// passMemory is the part of the pass of a sweep that raises the memory of a job which no site has. It returns the job.
func (t *tx) passMemory(s *Sweep, j *Job) *Job {
	if s.RaisedMemory == nil || isFinal(j) || j.AttemptOpen {
		return j
	}
	after := proto.CloneOf(j)
	if t.takeMemoryOfSweep(after, s) {
		t.saveJob(j, after)
	}
	return after
}
