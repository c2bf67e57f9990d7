package steps

import (
	"cmp"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

var saysDiskFull = lazyregexp.New(`(?i)no space left on device`)

// ownFiles is the room of the agent's own files in an attempt's directory, which are no scratch space of the job.
const ownFiles = 256 << 10

// blameDisk replaces the result of a job whose disk or quota was full while it ran. That is the site's fault, unless the
// job has used more than its scratch space. A success or a checkpoint is not believed, because many codes ignore a failed
// write, and a file that could not be created leaves no trace.
func (s *Steps) blameDisk(e *workspace.Ended, result error) error {
	failure, hasFailed := errors.AsType[*job.Failure](result)
	isGood := result == nil || hasFailed && failure.HasCheckpoint
	if !isGood && (!hasFailed || failure.Class == definition.ClassStopped) {
		return result
	}
	cause := s.findFullDisk(e, failure, isGood)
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

	const doubt = "its results may be incomplete, although the code reported no error"
	isInPlace := e.Start != nil // what such a job has written is not known, and it is never repeated
	hasEndedByItself := e.End.Cause == batch.Exited || e.End.Cause == batch.Unknown
	switch {
	case isGood && isInPlace:
		s.Notes.AddAs(siteapi.NoteDoubt, "%s while the job ran, so %s", what, doubt)
		return result
	case !isGood && (isInPlace || !hasEndedByItself || failure.Class == definition.ClassPreempted):
		s.Notes.Add("%s while the job ran", what)
		return result
	case isGood:
		failure = job.Failf(definition.ClassDefinition, doubt)
	}

	blamed := job.Failf(definition.ClassSiteTransient, "%s while the job ran: %s", what, failure.Message)
	scratch := s.Lease.Resources.ScratchBytes * int64(max(1, s.Lease.Resources.Nodes))
	if written := s.Room.Peak() - s.InputBytes(e.PlacedBytes); written > scratch+ownFiles {
		blamed = job.Failf(definition.ClassDefinition, "%s, and the job had written %s, more than its scratch space of %s: %s",
			what, config.Size(written).Text(), config.Size(scratch).Text(), failure.Message)
		if failure.Class == definition.ClassUser {
			blamed.Class = failure.Class
		}
	}
	blamed.Cause = cause
	return blamed
}

// findFullDisk returns ENOSPC or EDQUOT if the job may have met that error, or nil. The code's words are not enough,
// because they can mean another disk, such as /tmp of the compute node or the home directory.
func (s *Steps) findFullDisk(e *workspace.Ended, failure *job.Failure, isGood bool) error {
	s.Disk.Look()
	from := e.Facts.Staged
	if e.Facts.Started.After(from) {
		from = e.Facts.Started
	}
	to := cmp.Or(e.Facts.Ended, time.Now()).Add(time.Second) // a batch system rounds down
	cause := s.Disk.WasFull(from, to)
	if cause == nil && batch.SawFullDisk(s.Dir.Meta()) {
		cause = unix.ENOSPC
	}

	switch {
	case isGood && errors.Is(cause, unix.EDQUOT) && batch.DoubtOfFiles(s.Dir.Meta()) != "":
		return nil // the wrapper has asked the file server about the job's files, and the job has a note for the rest
	case isGood || cause != nil:
		return cause
	}
	isSaid := saysDiskFull.Match(append(s.Dir.EndOfErrors(), failure.Message...))
	if isSaid && s.Cache.Disk() == s.Disk && s.Cache.IsTight() {
		return unix.ENOSPC
	}
	return nil
}
