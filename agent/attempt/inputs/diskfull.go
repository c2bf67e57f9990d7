package inputs

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/retry"
)

// This file repeats a preparation that has met a full disk or quota.

const (
	// maxDiskWait is how long an attempt waits while the disk is full. Then it fails, and another site can have the job.
	maxDiskWait = 10 * time.Minute
	// usualInputs is the size of inputs without room for which the site accepts no jobs.
	usualInputs = 64 << 20
)

// shortage is how the inputs have failed to fit. Only the preparation uses it.
type shortage struct {
	bytes int64 // of the inputs, as far as they are known
	tries int   // that have downloaded them in vain
}

// pause grows from a quarter of a second to four minutes with the downloads that were in vain. The inputs need more than
// is known then, as an archive does that is unpacked.
func (s shortage) pause() time.Duration { return time.Second / 16 << min(2*s.tries, 12) }

// hasLackedRoom reports whether the disk may have room for one copy of the inputs, but not for two.
func (s *Stager) hasLackedRoom() bool { return s.shortage.tries > 0 }

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (s *Stager) WaitsForDisk() bool { return s.waitsForDisk.Load() }

// RetryWhileFull repeats a preparation that has failed with err, for as long as the disk is full and may get room.
func (s *Stager) RetryWhileFull(ctx context.Context, err error, prepare func() error) error {
	defer s.waitsForDisk.Store(false)

	var pause retry.Backoff
	for begun := time.Now(); job.IsDiskFull(err) && time.Since(begun) < maxDiskWait && s.mayEverFit(); {
		s.waitsForDisk.Store(!s.hasLackedRoom() || s.lacksRoomForUsualJob())
		if retry.Sleep(ctx, max(pause.Next(), s.shortage.pause())) != nil {
			return context.Cause(ctx)
		}

		s.waitsForDisk.Store(s.lacksRoomForUsualJob()) // the next try can wait for other things, such as an archive
		err = prepare()
		s.ClearCacheAfter(err)
	}

	if _, isFailure := errors.AsType[*job.Failure](err); job.IsDiskFull(err) && !isFailure {
		return job.PreparationFailure(err)
	}
	return err
}

func (s *Stager) lacksRoomForUsualJob() bool {
	return job.IsDiskFull(jobfile.TryAllocate(s.WorkFolder, min(s.shortage.bytes, usualInputs)))
}

// mayEverFit is false if the inputs are larger than the disk.
func (s *Stager) mayEverFit() bool {
	var disk unix.Statfs_t
	return unix.Statfs(s.WorkFolder, &disk) != nil || disk.Blocks == 0 || s.shortage.bytes < int64(disk.Blocks)*disk.Bsize
}

// Place puts the inputs into the directory work, after it has made room. If the disk is full all the same, it frees what
// it has written, so that attempts do not block each other.
func (s *Stager) Place(ctx context.Context, bundle *definition.Bundle, site *job.Permission, work string) (*Placed, error) {
	size, shown := s.claimInputs(bundle)
	if s.hasLackedRoom() {
		defer s.takeRetryTurn(ctx)()
		if err := jobfile.TryAllocate(s.WorkFolder, s.shortage.bytes+s.DiskNeed().Inputs); job.IsDiskFull(err) {
			return nil, job.PreparationFailure(err) // the download would be in vain
		}
	}
	s.makeRoomForInput(size)
	ctx, stop := s.Client.ShowTransfer(ctx, s.Ref(), "fetched", shown)
	defer stop()
	placed, err := s.placeAll(ctx, bundle, site, work)

	size = s.placing.Swap(0)
	if job.IsDiskFull(err) {
		s.shortage = shortage{bytes: size, tries: s.shortage.tries + 1}
		_ = jobfile.RemoveAll(string(s.Dir), s.Dir.Work()) // the next try does that too
	}
	return placed, err
}

// takeRetryTurn lets the attempts that have lacked room try one after the other. A turn ends by itself, because an attempt
// can wait for an archive for hours.
func (s *Stager) takeRetryTurn(ctx context.Context) (end func()) {
	const longestTurn = 10 * time.Second
	for !s.RetryTurn.TryLock() {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return func() {}
		}
	}
	end = sync.OnceFunc(s.RetryTurn.Unlock)
	time.AfterFunc(longestTurn, end)
	return end
}
