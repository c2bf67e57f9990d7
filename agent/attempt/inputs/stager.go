// Package inputs puts a job's files into its working directory: uploads and results from the coordinators, downloads
// from archives, files in the site's data folders, and the project of a script. It also makes room for them in the cache
// and on the disk. A workspace decides when that happens, and where.
package inputs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// Stager places the inputs of one attempt, at each of its preparations.
type Stager struct {
	*job.Job

	claim        staging.Claim
	shortage     shortage
	placing      atomic.Int64 // see job.DiskNeed.Inputs
	waitsForDisk atomic.Bool
}

// Placing returns the size of the inputs that are being placed.
func (s *Stager) Placing() int64 { return s.placing.Load() }

// Begin begins a preparation. End or Release must follow.
func (s *Stager) Begin() { s.claim.Preparing() }

// End makes room for the scratch space of all jobs. It is called when this job needs nothing more from the cache.
func (s *Stager) End() {
	s.claim.Prepared()
	s.Cache.ClearIfShort()
	s.MakeRoomIn(s.WorkFolder, s.DiskNeed().Scratch)
}

// Release lets the cache remove the job's inputs.
func (s *Stager) Release() { s.claim.Release() }

// makeRoomForInput adds to the size of the inputs that the attempt is placing, and makes room for those of all attempts.
func (s *Stager) makeRoomForInput(bytes int64) {
	s.placing.Add(bytes)

	need := s.DiskNeed().Inputs
	if s.Cache.SharesDisk(s.WorkFolder) {
		need *= 2 // the cached file, and the job's copy
	}
	s.Cache.MakeRoom(need)
}

// claimInputs keeps the files that are known beforehand in the cache, and returns their size. shown is the
// total for the progress, in which inputs count only if no URL makes their size unknown.
func (s *Stager) claimInputs(bundle *definition.Bundle) (size, shown int64) {
	for _, in := range s.Lease.Inputs {
		s.Cache.Claim(&s.claim, in.SHA256)
		size += in.Size
		shown += in.Size + in.ListSize
	}
	if slices.ContainsFunc(s.Lease.Inputs, func(in siteapi.Input) bool { return in.URL != "" }) {
		shown = 0
	}
	folder, _ := FolderOf(s.Job, bundle) // other codes have none, and placeScript reports a malformed one
	for _, f := range folder {
		s.Cache.Claim(&s.claim, f.SHA256)
		size += f.Size
		shown += f.Size
	}
	return size, shown
}

// roomInCache returns how much of a folder may enter the cache.
func (s *Stager) roomInCache(in *input, list filelist.List) *staging.Room {
	if s.hasLackedRoom() {
		return &staging.Room{}
	}
	if !s.Cache.SharesDisk(s.WorkFolder) {
		return s.Cache.RoomForFolder(0, 0)
	}
	var size int64
	for _, e := range list { // only the list of a script has sizes
		size += e.Size
	}
	return s.Cache.RoomForFolder(max(size, in.Size), int64(len(list)))
}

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
