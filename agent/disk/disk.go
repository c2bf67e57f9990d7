// Package disk shares a disk of the agent among its attempts and its input cache. It adds three things to the disk's
// room.Account: cached files give way, the files that a job has written are not reserved as well, and attempts wait for
// their room in a fair order. DESIGN.md has the rules.
package disk

import (
	"errors"
	"math"
	"sync"

	"consort/shared/room"
	"consort/shared/siteapi"
)

// Cache has files that can be deleted when their room is needed.
type Cache interface {
	// OnDisk returns how many bytes they take. It must not wait for the disk.
	OnDisk() int64
	// Evict deletes files of so many bytes, and reports whether it has deleted any.
	Evict(bytes int64) bool
}

// Reserve returns what the agent keeps free on a disk. A tenth is enough on a small one.
func Reserve(minFree int64) room.Limit { return room.Limit{Fraction: 0.1, Bytes: minFree} }

// Disk is a file system. Its methods can be called concurrently.
type Disk struct {
	// UsualScratch is the scratch space of a job that reserves none; see forUsualJobs. It is set before the first use.
	UsualScratch int64

	account *room.Account
	reserve room.Limit
	cache   Cache // nil: there is none on this disk

	counting sync.Mutex

	mu    sync.Mutex // never held while the file system is asked, because a file server can hang
	holds map[*Hold]struct{}
	full  fullness
	count count
	spent int64 // all that was ever reserved
}

// New returns the disk that measure describes. The cache may be nil.
func New(measure func() (room.Disk, error), minFree int64, cache Cache) *Disk {
	d := &Disk{reserve: Reserve(minFree), cache: cache, holds: map[*Hold]struct{}{}}
	d.account = room.New(func() (room.Disk, error) {
		now, err := measure()
		d.Observe(now)
		return now, err
	})
	return d
}

// Unlimited returns a disk on which everything fits.
func Unlimited() *Disk { return New(func() (room.Disk, error) { return room.Disk{}, nil }, 0, nil) }

// noLimit is the room on a disk whose size is not known. Sums of it do not overflow.
const noLimit = math.MaxInt64 / 4

// measure returns the bytes that are neither reserved nor in use, which can be negative, and those of the empty disk.
// After an error there is no limit, so that the write itself reports the cause.
func (d *Disk) measure() (spare, capacity int64) {
	now, err := d.account.Disk()
	if err != nil || now.Size == 0 {
		return noLimit, noLimit
	}
	return now.Free - d.reserve.On(now) - d.account.Reserved(), now.Size - d.reserve.On(now)
}

func (d *Disk) cached() int64 {
	if d.cache == nil {
		return 0
	}
	return d.cache.OnDisk()
}

// shown returns what is available by the account alone.
func (d *Disk) shown() int64 {
	spare, _ := d.measure()
	return spare + d.cached()
}

// Available returns how many bytes can be reserved, with the room of the cached files. It can be negative.
func (d *Disk) Available() int64 {
	shown := d.shown()
	d.mu.Lock()
	defer d.mu.Unlock()
	return shown + d.credit(shown)
}

// Spare is Available without the room of the cached files.
func (d *Disk) Spare() int64 { return d.Available() - d.cached() }

// makeRoom calls reserve until that succeeds or nothing more can give way. It fails only with a *room.Shortage; see
// measure.
func (d *Disk) makeRoom(reserve func(keep room.Limit) error) error {
	lack, isShort := errors.AsType[*room.Shortage](reserve(d.reserve))
	if !isShort {
		return nil
	}
	if lack.Never {
		return lack
	}

	d.countFiles()
	for lack.Needed <= d.Available() {
		now, _ := d.account.Disk() // reserve has just measured it
		credit := max(0, d.Available()-d.shown())
		keep := d.reserve.On(now) - credit // it can be negative
		still, isShort := errors.AsType[*room.Shortage](reserve(room.Limit{Bytes: keep, AtLeast: keep}))
		if !isShort {
			return nil
		}
		if d.cache == nil || !d.cache.Evict(max(1, still.Needed-d.Spare())) {
			break
		}
		d.refresh()
	}
	return lack
}

// Stream is the room of a file that arrives in pieces. It lapses while none arrive.
type Stream struct {
	disk     *Disk
	claim    *room.Claim
	expected int64
}

// Stream returns a stream without any room yet. Close must follow.
func (d *Disk) Stream() *Stream { return &Stream{disk: d, claim: d.account.Transfer()} }

// Expect reserves the rest of the file. It fails with a *room.Shortage.
func (s *Stream) Expect(bytes int64) error {
	if err := s.disk.makeRoom(func(keep room.Limit) error { return s.claim.Reserve(bytes, keep) }); err != nil {
		return err
	}
	s.disk.spend(bytes)
	s.expected = bytes
	return nil
}

// Use is called before a piece is written. It fails with a *room.Shortage.
func (s *Stream) Use(bytes int64) error {
	if err := s.disk.makeRoom(func(keep room.Limit) error { return s.claim.Use(bytes, keep) }); err != nil {
		return err
	}
	s.disk.spend(max(0, bytes-s.expected))
	s.expected = max(0, s.expected-bytes)
	return nil
}

func (s *Stream) Close() { s.claim.Release() }

// Claim reserves room until release is called. It fails with a *room.Shortage.
func (d *Disk) Claim(bytes int64) (release func(), _ error) {
	claim := d.account.Claim()
	err := d.makeRoom(func(keep room.Limit) error { return claim.Reserve(bytes, keep) })
	if err == nil {
		d.spend(bytes)
	}
	return claim.Release, err
}

// Offer returns what a poll says about the disk. In now, the cache counts as free. Offer does not ask the file system.
func (d *Disk) Offer(now room.Disk) siteapi.DiskOffer {
	capacity, free := now.Size-d.reserve.On(now), now.Free-d.reserve.On(now)
	spare := free - d.account.Reserved()

	d.mu.Lock()
	defer d.mu.Unlock()
	spare = max(spare, min(spare+d.count.twice, d.count.available)) // who waits keeps the count recent
	left, someWait := spare, false
	for h := range d.holds {
		free += max(h.inputs, h.used)
		someWait = someWait || h.state == waiting
		if h.state == waiting && h.wanted <= spare { // so the waiting ends, and then a larger job can come
			left -= h.wanted
		}
	}
	if someWait {
		// Further jobs that must wait would take the places of those that fit. The coordinators round sizes down.
		return siteapi.DiskOffer{Bytes: capacity, Room: siteapi.RoundDisk(max(0, left) / 4 * 3)}
	}
	return siteapi.DiskOffer{Bytes: capacity, Room: siteapi.RoundDisk(min(max(0, free), capacity))}
}
