package steps

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

var (
	saysDiskFull  = lazyregexp.New(`(?i)no space left on device`)
	saysQuotaFull = lazyregexp.New(`(?i)disk quota exceeded`)
)

const (
	// lastMoments is how long before the end of a job a full disk counts as the cause of its failure.
	lastMoments = time.Minute
	// ownFiles is the room of the agent's own files in an attempt's directory, which are no scratch space of the job.
	ownFiles = 256 << 10
)

// blameDisk replaces the failure of a job whose disk or quota was full. That is the site's fault, unless the job has
// used more than its scratch space.
func (s *Steps) blameDisk(e *workspace.Ended, result error) error {
	failure, hasFailed := errors.AsType[*job.Failure](result)
	if !hasFailed || failure.Class == definition.ClassStopped {
		return result
	}
	cause := s.findFullDisk(e, failure)
	if cause == nil {
		return result
	}
	what := "the disk of site " + s.Site + " was full"
	if errors.Is(cause, unix.EDQUOT) {
		what = "a disk quota at site " + s.Site + " was full"
	}
	if s.ClearCacheAfter(cause) {
		s.Notes.Add("a disk or quota was full, so the site has emptied its input cache; there may be enough space for " +
			"the job now")
	}

	hasEndedByItself := e.End.Cause == batch.Exited || e.End.Cause == batch.Unknown
	if !hasEndedByItself || failure.Class == definition.ClassPreempted || e.Start != nil {
		s.Notes.Add("%s while the job ran", what) // what a job in place has written is not known, and it is never repeated
		return result
	}

	blamed := job.Failf(definition.ClassSiteTransient, "%s when the job failed: %s", what, failure.Message)
	scratch := s.Lease.Resources.ScratchBytes * int64(max(1, s.Lease.Resources.Nodes))
	if written := s.Dir.Size() - s.InputBytes(e.PlacedBytes); written > scratch+ownFiles {
		blamed = job.Failf(definition.ClassDefinition, "%s, and the job had written %s, more than its scratch space of %s: %s",
			what, config.Size(written).Text(), config.Size(scratch).Text(), failure.Message)
		if failure.Class == definition.ClassUser {
			blamed.Class = failure.Class
		}
	}
	blamed.Cause = cause
	return blamed
}

// findFullDisk returns ENOSPC or EDQUOT if the job has met that error, or nil. The code's words about a full disk are not
// enough, because they can mean another one, such as /tmp of the compute node.
func (s *Steps) findFullDisk(e *workspace.Ended, failure *job.Failure) error {
	said := append(s.Dir.EndOfErrors(), failure.Message...)
	writeErr := s.Dir.Write(s.Dir.OwnFile("room"), make([]byte, 64<<10))
	if saysQuotaFull.Match(said) || errors.Is(writeErr, unix.EDQUOT) {
		return unix.EDQUOT
	}

	since, isSaid := e.Facts.Staged, saysDiskFull.Match(said)
	if last := e.Facts.Ended.Add(-lastMoments); last.After(since) && !isSaid {
		since = last
	}
	if job.IsDiskFull(writeErr) || s.Disk.WasFull(since) || isSaid && s.Cache.Disk() == s.Disk && s.Cache.IsTight() {
		return unix.ENOSPC
	}
	return nil
}
