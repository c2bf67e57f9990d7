package sftpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// This file has the disk space of uploads. Outputs that do not fit keep no bytes here, because their site has them.

// refusalLife is how long refused outputs count as waiting. Their agent asks again much sooner.
const refusalLife = 3 * time.Minute

// Waiting describes outputs that stay at their site, because they do not fit.
type Waiting struct {
	Job    string
	Bytes  int64 // at least; an agent that reserves nothing has not said how many there are
	Reason error
}

// refusal is the last refusal of a folder's outputs.
type refusal struct {
	Waiting
	at         time.Time
	isRepeated bool
}

// Waiting returns the outputs that this node keeps refusing, the largest first.
func (us *Uploads) Waiting() (all []Waiting) {
	us.mu.Lock()
	defer us.mu.Unlock()
	for _, a := range us.folders {
		if r := a.refused.Load(); r != nil && r.isRepeated && time.Since(r.at) < refusalLife {
			all = append(all, r.Waiting)
		}
	}
	slices.SortFunc(all, func(a, b Waiting) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Job, b.Job)) })
	return all
}

// KeepRoom keeps the room for the copies of an attempt's files while they are sealed and made safe. Then the caller
// calls release.
func (us *Uploads) KeepRoom(job string, epoch uint64) (release func()) {
	us.mu.Lock()
	a := us.folders[attemptID{job, epoch}]
	us.mu.Unlock()
	if a == nil || a.room.Load() == nil {
		return func() {}
	}
	end := a.room.Load().KeepAlive()
	return func() {
		end()
		a.releaseRoom()
	}
}

// roomOf returns the reservation of a folder, in which nothing is reserved at first.
func (us *Uploads) roomOf(a *attemptFolder, l Lease) *filestore.Reservation {
	if r := a.room.Load(); r != nil {
		return r
	}
	if l.IsTemporary {
		a.room.CompareAndSwap(nil, filestore.NewReservation(us.store, filestore.NoCopies{}, content.Ordinary))
	} else {
		a.room.CompareAndSwap(nil, filestore.NewReservation(us.store, us.copies, content.Result))
	}
	return a.room.Load()
}

func (a *attemptFolder) releaseRoom() {
	if r := a.room.Load(); r != nil {
		r.Release()
	}
}

// checkTotal refuses outputs that exceed a limit of the lease, so that they do not wait for room in vain.
func (l Lease) checkTotal(total int64) error {
	padding := room.OnDisk(1) * int64(l.MaxFiles)
	if l.MaxBytes > 0 && total > l.MaxBytes+padding {
		return fmt.Errorf("the attempt's files total %d bytes, the limit is %d: %w", total, l.MaxBytes, errLeaseLimit)
	}
	if l.Count == nil {
		return nil
	}
	if err := l.Count(total); err != nil {
		return fmt.Errorf("%w: %w", errLeaseLimit, err)
	}
	return nil
}

// reserve reserves room for all outputs of an attempt.
func (us *Uploads) reserve(ctx context.Context, a *attemptFolder, l Lease, total int64) error {
	if a.is(sealed) || a.is(sealing) {
		return nil
	}
	if err := l.checkTotal(total); err != nil {
		return err
	}

	err := us.roomOf(a, l).Reserve(ctx, total, a.bytes.Load())
	switch {
	case a.is(discarded):
		a.releaseRoom()
		return ErrNoLease
	case content.IsNoRoom(err):
		a.refuse(total, err, a.refused.Load() != nil && !l.IsTemporary)
		return noRoomError{err, total <= siteapi.SmallResult || errors.Is(err, filestore.ErrElsewhere)}
	}
	a.refused.Store(nil)
	return err
}

// checkOpen is called before a file is opened. Outputs that were refused need the room for which they were refused, so
// that a client which reserves nothing does not fill the disk again.
func (us *Uploads) checkOpen(ctx context.Context, a *attemptFolder, l Lease) error {
	if r := a.refused.Load(); r != nil {
		return us.reserve(ctx, a, l, r.Bytes)
	}
	_, hard, err := us.store.LowSpace()
	if err == nil && hard { // an empty file takes room, too
		return noRoomError{content.ErrDiskLow, true}
	}
	return err
}

// writeInRoom calls write if there is room for so many bytes.
func (us *Uploads) writeInRoom(a *attemptFolder, l Lease, bytes int, write func() error) error {
	a.lastWrite.Store(new(time.Now()))
	err := us.roomOf(a, l).Use(bytes)
	if err == nil && a.refused.Load() == nil {
		err = write()
	}
	if r := a.refused.Load(); r != nil { // another write was first
		return noRoomError{r.Reason, true}
	}
	if content.IsNoRoom(err) {
		a.refuse(a.bytes.Load()+int64(bytes), err, false)
		return noRoomError{err, true}
	}
	return err
}

// refuse notes that outputs do not fit, and removes those that have arrived.
func (a *attemptFolder) refuse(total int64, reason error, isRepeated bool) {
	a.refused.Store(&refusal{Waiting{a.id.job, total, reason}, time.Now(), isRepeated})
	a.empty()
}

// EmptyIfIdle removes the files of an attempt that has not sent any bytes for a while, unless they are sealed. It does so
// only once, so that a site that is slow or has to wait for its turn can still deliver them.
func (us *Uploads) EmptyIfIdle(job string, epoch uint64) error {
	a, err := us.folder(attemptID{job, epoch})
	if err != nil || a.bytes.Load() == 0 {
		return err
	}
	if last := a.lastWrite.Load(); (last == nil || time.Since(*last) > room.IdleTime) && !a.wasEmptied.Swap(true) {
		a.empty()
	}
	return nil
}

// empty gives up the folder's room, and removes its files unless they are sealed.
func (a *attemptFolder) empty() {
	a.releaseRoom()

	a.mu.Lock()
	paths := slices.Collect(maps.Keys(a.files))
	a.mu.Unlock()
	for _, path := range paths {
		_ = a.remove(path, false) // else it goes with the folder
	}
}

// noRoomError is content.ErrDiskLow or content.ErrDiskSmall in the words that agents know.
type noRoomError struct {
	reason    error
	elsewhere bool
}

func (e noRoomError) Error() string {
	reason := content.ErrDiskLow // an error of the disk has a path of the server
	if _, isOfDisk := errors.AsType[*fs.PathError](e.reason); !isOfDisk {
		reason = e.reason
	}
	if e.elsewhere {
		return siteapi.SFTPNoRoom + reason.Error() + siteapi.SFTPElsewhere
	}
	return siteapi.SFTPNoRoom + reason.Error()
}
