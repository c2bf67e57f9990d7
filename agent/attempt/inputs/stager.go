// Package inputs puts a job's files into its working directory: uploads and results from the coordinators, downloads
// from archives, files in the site's data folders, and the project of a script. It first reserves their room on the disk.
// A workspace decides when that happens, and where.
package inputs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/disk"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/retry"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// Stager places the inputs of one attempt, at each of its preparations.
type Stager struct {
	*job.Job

	claim        *staging.Claim
	skipsCache   bool // the disk may have room for one copy of the inputs, but not for two
	failedTries  int  // that have fetched inputs in vain
	isQuotaShort bool // a write has failed although its room was reserved
	waitsForDisk atomic.Bool
	lent         int64 // of the scratch space, to the copies in the cache, until End

	mu      sync.Mutex
	found   need // in this try, so far
	largest need // of all tries
	guess   guess
}

// guess is what the downloads of unknown size may need beyond the bytes that they had when room ran out.
type guess struct {
	bytes    int64
	patience time.Duration // how long that room is worth waiting for
}

// need is the room that inputs take, in bytes.
type need struct {
	placed int64 // in the attempt's directory
	cached int64 // of those files that cannot bypass the cache
}

// End is called when the job needs nothing more from the cache, whose copies then give way to the scratch space. It
// returns the room that the inputs take beside that space.
func (s *Stager) End() (int64, error) {
	s.Room.Keep(s.found.placed, s.unusedScratch()-s.lent)
	s.claim.Release()
	s.Cache.ClearIfShort()
	if s.lent > 0 {
		release, err := s.Disk.Claim(s.lent)
		if err != nil {
			return 0, job.PreparationFailure(err)
		}
		defer release()
	}
	inputs := s.found.placed - min(s.checkpoint(), s.Scratch())
	s.Room.Keep(inputs, s.Scratch())
	return inputs, nil
}

// checkpoint returns the room of the files that an earlier part has saved.
func (s *Stager) checkpoint() (bytes int64) {
	for _, f := range s.Lease.Checkpoint {
		bytes += room.OnDisk(f.Size)
	}
	return bytes
}

// unusedScratch returns the scratch space less the checkpoint, which the earlier part has written into that space.
func (s *Stager) unusedScratch() int64 { return max(0, s.Scratch()-s.checkpoint()) }

// Release gives up the job's room, and lets the cache remove its inputs.
func (s *Stager) Release() {
	s.claim.Release()
	s.Room.Release()
}

// Place puts the inputs into the directory work, after it has reserved their room and the job's scratch space.
// End or Release must follow.
func (s *Stager) Place(ctx context.Context, bundle *definition.Bundle, site *job.Permission, work string) (*Placed, error) {
	s.claim = new(staging.Claim) // the download of an earlier try must give way if it has to be repeated
	known, shown := s.claimInputs(bundle)
	if err := s.reserve(ctx, known); err != nil {
		return nil, err
	}

	ctx, stop := s.Client.ShowTransfer(ctx, s.Ref(), "fetched", shown)
	defer stop()
	placed, err := s.placeAll(ctx, bundle, site, work)
	if err == nil {
		err = job.PreparationFailure(s.grow(need{})) // the room may have been lent
	}
	if job.IsDiskFull(err) {
		s.failedTries++
	}
	return placed, err
}

// claimInputs keeps the files that are known beforehand in the cache, and returns what they need. shown is the total for
// the progress, in which inputs count only if no URL makes their size unknown.
func (s *Stager) claimInputs(bundle *definition.Bundle) (known need, shown int64) {
	for _, in := range s.Lease.Inputs {
		s.Cache.Claim(s.claim, in.SHA256)
		s.Cache.Find(in.SHA256) // so that other files make room for this job first
		shown += in.Size + in.ListSize
		if def := bundle.Definition.Input(in.Name); def == nil || !def.Unpack || in.ListSize > 0 {
			known.placed += room.OnDisk(in.Size)
		} else if !s.Stays.Has(in.SHA256) {
			known.cached += in.Size
		}
	}
	if slices.ContainsFunc(s.Lease.Inputs, func(in siteapi.Input) bool { return in.URL != "" }) {
		shown = 0
	}
	known.placed += s.checkpoint()
	folder, _ := FolderOf(s.Job, bundle) // other codes have none, and placeScript reports a malformed one
	for _, f := range folder {
		s.Cache.Claim(s.claim, f.SHA256)
		known.placed += room.OnDisk(f.Size)
		shown += f.Size
	}
	return known, shown
}

// reserve waits for the room of the known inputs, or for what an earlier try has found out.
func (s *Stager) reserve(ctx context.Context, known need) error {
	s.found = known
	s.largest.placed = max(s.largest.placed, known.placed, known.cached) // an archive is no smaller when it is unpacked
	s.largest.cached = max(s.largest.cached, known.cached)
	if err := s.awaitLargest(ctx); err != nil {
		return err
	}

	if s.isQuotaShort {
		if err := jobfile.TryAllocate(s.WorkFolder, s.largest.placed); job.IsDiskFull(err) {
			return job.PreparationFailure(err) // the download would be in vain
		}
	}
	s.skipsCache = s.failedTries > 0 || known.placed > 0 && known.placed > s.Cache.Disk().Available()
	return nil
}

// awaitLargest reserves the most that the inputs are known to need. The code does not run yet, so their copies in the
// cache may use its scratch space.
//
// It first tries to get the room of the guess too, so that a download gets twice as far with each try. That room may
// never be free, so the wait for it is short, and its lack is no failure.
func (s *Stager) awaitLargest(ctx context.Context) error {
	beside := int64(0)
	if s.Cache.Disk() == s.Disk {
		beside = s.largest.cached
	}
	s.lent = min(beside, s.unusedScratch())
	scratch := s.unusedScratch() - s.lent

	guessed := s.guess
	s.guess = guess{}
	for more := guessed.bytes; more > guessed.bytes/8; more /= 2 {
		short, cancel := context.WithTimeout(ctx, guessed.patience)
		err := s.await(short, s.Room, s.largest.placed+more, scratch, beside+min(beside, more))
		cancel()
		if err == nil {
			return nil
		}
	}
	return s.await(ctx, s.Room, s.largest.placed, scratch, beside)
}

// await waits for room. Meanwhile the attempt has no slot and protects no cached file, and its user sees what it needs.
func (s *Stager) await(ctx context.Context, hold *disk.Hold, inputs, scratch, beside int64) error {
	s.claim.Release()
	defer s.claim.Preparing()
	observe := retry.Observe(ctx)
	defer observe(nil)
	var endWait func()

	err := hold.Await(ctx, inputs, scratch, beside, func(lack *room.Shortage) {
		if endWait == nil {
			endWait = s.Slot.WaitOutside()
			s.Slot.Release()
		}
		observe(retry.Expected("waits for disk space for its inputs and scratch space: " + lack.Error()))
	})
	if endWait != nil {
		endWait()
	}
	if lack, isShort := errors.AsType[*room.Shortage](err); isShort {
		return s.roomFailure(lack)
	}
	return err
}

// roomFailure ends an attempt that gets no room here. Another site may take the job.
func (s *Stager) roomFailure(lack *room.Shortage) error {
	if lack.Never {
		return job.Failf(definition.ClassSiteConfig, "%sits inputs and scratch space are too large for the disk of site "+
			"%s: %v", siteapi.AboutSize, s.Site, lack).WithCode(siteapi.FailureJobSize)
	}
	return job.Failf(definition.ClassSiteTransient, "site %s has too little free disk space for the job's inputs and "+
		"scratch space: %v", s.Site, lack).WithCode(siteapi.FailureJobSize)
}

// learn adds to what the inputs are known to need. The caller holds mu.
func (s *Stager) learn(more need) {
	s.found = need{s.found.placed + more.placed, s.found.cached + more.cached}
	s.largest = need{max(s.largest.placed, s.found.placed), max(s.largest.cached, s.found.cached)}
}

// grow reserves the room of files whose size was not known beforehand. It fails with a *room.Shortage.
func (s *Stager) grow(more need) error {
	const step = 256 << 10 // each reservation asks the file system, and an archive can have many small files
	s.mu.Lock()
	defer s.mu.Unlock()
	s.learn(more)
	if more.placed == 0 {
		return s.Room.Grow(s.found.placed)
	}
	return s.Room.Grow((s.found.placed + step - 1) / step * step)
}

// growBy is grow for one file in the attempt's directory.
func (s *Stager) growBy(size int64) error { return s.grow(need{placed: room.OnDisk(size)}) }

// lendWhileIdle lets other attempts have the room while no bytes arrive, until stop is called. An archive can need hours
// to stage a file.
func (s *Stager) lendWhileIdle(ctx context.Context) (stop func()) {
	meter := transfer.MeterOf(ctx)
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for before := meter.Bytes(); retry.Sleep(ctx, room.IdleTime) == nil; before = meter.Bytes() {
			if meter.Bytes() == before {
				s.Room.Pause()
			}
		}
	})
	return func() {
		cancel()
		watch.Wait()
	}
}

// roomInCache returns how much of a folder may enter the cache.
func (s *Stager) roomInCache(list filelist.List) *staging.Room {
	if s.failedTries > 0 {
		return &staging.Room{}
	}
	if s.Cache.Disk() != s.Disk {
		return s.Cache.RoomForFolder(0)
	}
	return s.Cache.RoomForFolder(int64(len(list)))
}

// usualInputs is the size of inputs without room for which the site accepts no jobs.
const usualInputs = 64 << 20

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (s *Stager) WaitsForDisk() bool { return s.waitsForDisk.Load() }

// RetryWhileFull repeats a preparation that has failed with err, for as long as it lacks room and may get it. Each time
// it first removes the inputs, so that attempts do not block each other.
func (s *Stager) RetryWhileFull(ctx context.Context, err error, prepare func() error) error {
	defer s.waitsForDisk.Store(false)

	var backoff retry.Backoff
	var known need
	for paused := time.Duration(0); job.IsDiskFull(err) && paused < disk.MaxVainWait; err = prepare() {
		s.ClearCacheAfter(err)
		_ = s.Dir.Remove(s.Dir.Work()) // the next try does that too
		if err := s.awaitLacking(ctx, err); err != nil {
			return err
		}

		var pause time.Duration
		switch {
		case s.isQuotaShort: // it grows to four minutes with the downloads that were in vain
			pause = max(backoff.Next(), time.Second/16<<min(2*s.failedTries, 12))
		case s.largest == known: // otherwise the next try waits for more room than this one had
			pause = backoff.Next()
		}
		known = s.largest
		if retry.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
		paused += pause
		s.waitsForDisk.Store(s.lacksRoomForUsualJob()) // the next try can wait for other things, such as an archive
	}

	if _, isFailure := errors.AsType[*job.Failure](err); job.IsDiskFull(err) && !isFailure {
		return job.PreparationFailure(err)
	}
	return err
}

// awaitLacking waits for the room that a try has lacked, if the error says how much that is.
func (s *Stager) awaitLacking(ctx context.Context, err error) error {
	lack, isShort := errors.AsType[*room.Shortage](err)
	s.isQuotaShort = !isShort
	s.waitsForDisk.Store(s.lacksRoomForUsualJob())
	switch {
	case !isShort:
		return nil
	case lack.Never:
		return s.roomFailure(lack)
	case s.Cache.Disk() != s.Disk && s.Cache.IsOwnError(err):
		inCache := s.Cache.Disk().Add(func() int64 { return 0 })
		defer inCache.Remove()
		defer s.Release()
		return s.await(ctx, inCache, 0, 0, max(lack.Needed, s.largest.cached))
	}
	defer s.Release()
	return s.await(ctx, s.Room, 0, 0, lack.Needed)
}

func (s *Stager) lacksRoomForUsualJob() bool {
	return s.isQuotaShort && job.IsDiskFull(jobfile.TryAllocate(s.WorkFolder, min(s.largest.placed, usualInputs)))
}
