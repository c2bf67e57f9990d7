package attempt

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
func (a *Attempt) hasLackedRoom() bool { return a.shortage.tries > 0 }

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (a *Attempt) WaitsForDisk() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.noSpace
}

func (a *Attempt) setWaitsForDisk(waits bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.noSpace = waits
}

// prepareOnDisk calls prepare. While the disk is full, it repeats that, and the user sees why.
func (a *Attempt) prepareOnDisk(ctx context.Context) (func(*entryData), error) {
	stopReport := a.reportIfSlow(ctx, "staging", doingStaging)
	prepared, err := a.prepare(ctx)
	stopReport()
	if !job.IsDiskFull(err) {
		return prepared, err
	}

	a.Logger.Warn("the disk is full; trying again", "error", err)
	a.clearCacheAfter(err)
	select {
	case <-a.confirmed:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	reports := a.startReports(ctx)
	defer reports.stop()
	facts := a.facts()
	facts.Reason = "the site's disk or quota is full"
	reports.report("staging", facts)
	defer a.setWaitsForDisk(false)

	var pause retry.Backoff
	for begun := time.Now(); job.IsDiskFull(err) && time.Since(begun) < maxDiskWait && a.mayEverFit(); {
		a.setWaitsForDisk(!a.hasLackedRoom() || a.lacksRoomForUsualJob())
		if retry.Sleep(ctx, max(pause.Next(), a.shortage.pause())) != nil {
			return nil, context.Cause(ctx)
		}

		a.setWaitsForDisk(a.lacksRoomForUsualJob()) // the next try can wait for other things, such as an archive
		prepared, err = a.prepare(ctx)
		a.clearCacheAfter(err)
	}

	if _, isFailure := errors.AsType[*job.Failure](err); job.IsDiskFull(err) && !isFailure {
		err = job.PreparationFailure(err)
	}
	return prepared, err
}

func (a *Attempt) lacksRoomForUsualJob() bool {
	return job.IsDiskFull(jobfile.TryAllocate(a.rt.WorkFolder, min(a.shortage.bytes, usualInputs)))
}

// mayEverFit is false if the inputs are larger than the disk.
func (a *Attempt) mayEverFit() bool {
	var disk unix.Statfs_t
	return unix.Statfs(a.rt.WorkFolder, &disk) != nil || disk.Blocks == 0 || a.shortage.bytes < int64(disk.Blocks)*disk.Bsize
}

// placeInputsOnDisk calls placeInputs after it has made room. If the disk is full all the same, the attempt frees what it
// has written, so that attempts do not block each other.
func (a *Attempt) placeInputsOnDisk(
	ctx context.Context, bundle *definition.Bundle, permission job.Permission,
) (*placedInputs, error) {
	size := a.claimInputs(bundle)
	if a.hasLackedRoom() {
		defer a.rt.takeRetryTurn(ctx)()
		if err := jobfile.TryAllocate(a.rt.WorkFolder, a.shortage.bytes+a.rt.DiskNeed().Inputs); job.IsDiskFull(err) {
			return nil, job.PreparationFailure(err) // the download would be in vain
		}
	}
	a.makeRoomForInput(size)
	placed, err := a.placeInputs(ctx, bundle, permission)

	a.mu.Lock()
	size = a.placing
	a.placing = 0
	a.mu.Unlock()
	if job.IsDiskFull(err) {
		a.shortage = shortage{bytes: size, tries: a.shortage.tries + 1}
		_ = jobfile.RemoveAll(string(a.Dir), a.Dir.Work()) // the next try does that too
	}
	return placed, err
}

// takeRetryTurn lets the attempts that have lacked room try one after the other. A turn ends by itself, because an attempt
// can wait for an archive for hours.
func (rt *Runtime) takeRetryTurn(ctx context.Context) (end func()) {
	const longestTurn = 10 * time.Second
	for !rt.RetryTurn.TryLock() {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return func() {}
		}
	}
	end = sync.OnceFunc(rt.RetryTurn.Unlock)
	time.AfterFunc(longestTurn, end)
	return end
}
