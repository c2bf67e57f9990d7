package content

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"consort/shared/room"
	"consort/shared/siteapi"
)

// SpaceLimits are the two limits for free disk space. Only logs and small results take the disk below Soft. Below Hard
// nothing is written at all.
type SpaceLimits struct {
	Soft room.Limit // default: 10 % or 5 GiB, and at least enough to start the node again
	Hard room.Limit // default: 3 % or 1 GiB, and at least enough to keep the node from stopping
	// Statfs returns the free and the total bytes of the file system at a path. Default: room.Measure.
	Statfs func(path string) (free, total int64, err error)
}

func (l SpaceLimits) withDefaults() SpaceLimits {
	l.Soft = cmp.Or(l.Soft, room.Limit{Fraction: 0.10, Bytes: 5 << 30, AtLeast: 128 << 20})
	l.Hard = cmp.Or(l.Hard, room.Limit{Fraction: 0.03, Bytes: 1 << 30, AtLeast: 64 << 20})
	return l
}

// measure fails if the store's folders are lost, until Open makes them again.
func (s *Store) measure() (disk room.Disk, err error) {
	if s.limits.Statfs == nil {
		disk, err = room.Measure(s.tmpDir())
	} else {
		disk.Free, disk.Size, err = s.limits.Statfs(s.tmpDir())
	}
	if err != nil {
		return disk, fmt.Errorf("%w: %w", ErrNotSafe, err) // another node may take the file
	}
	return disk, nil
}

// LowSpace reports whether the free disk space is below the soft and the hard limit.
func (s *Store) LowSpace() (soft, hard bool, err error) {
	disk, err := s.account.Disk()
	return disk.Free < s.limits.Soft.On(disk), disk.Free < s.limits.Hard.On(disk), err
}

// CheckRoom fails like Room.Reserve if an upload of a size would be refused now. It reserves nothing.
func (s *Store) CheckRoom(size int64) error { return noRoom(s.account.Check(size, s.limits.Soft)) }

// noRoom adds ErrDiskLow or ErrDiskSmall to a shortage.
func noRoom(err error) error {
	short, isShort := errors.AsType[*room.Shortage](err)
	switch {
	case !isShort:
		return err
	case short.Never:
		return fmt.Errorf("%w: %w", ErrDiskSmall, short)
	}
	return fmt.Errorf("%w: %w", ErrDiskLow, short)
}

// IsNoRoom reports whether an error is ErrDiskLow or ErrDiskSmall.
func IsNoRoom(err error) bool { return errors.Is(err, ErrDiskLow) || errors.Is(err, ErrDiskSmall) }

// Kind says which limit applies to files.
type Kind int

// The kinds of files.
const (
	Ordinary  Kind = iota // such as uploads of users; they leave the soft limit free
	Result                // Essential up to siteapi.SmallResult in all, and Ordinary above
	Essential             // such as logs; they leave the hard limit free
)

// Room is the disk space for files that belong together, such as the outputs of an attempt. It holds only while their
// bytes arrive; see room.Account.Transfer. Its methods can be called concurrently.
type Room struct {
	claim  *room.Claim
	limits SpaceLimits
	kind   Kind

	total, used atomic.Int64 // as announced, and as written
}

// NewRoom returns a Room in which nothing is reserved yet. The caller calls Release.
func (s *Store) NewRoom(kind Kind) *Room {
	return &Room{claim: s.account.Transfer(), limits: s.limits, kind: kind}
}

// IsEssential reports whether the files may take the disk below the soft limit.
func (r *Room) IsEssential() bool {
	return r.kind == Essential || r.kind == Result && max(r.total.Load(), r.used.Load()) <= siteapi.SmallResult
}

func (r *Room) limit() room.Limit {
	if r.IsEssential() {
		return r.limits.Hard
	}
	return r.limits.Soft
}

// Reserve reserves room for files with a total size, of which the disk has some bytes already. It fails with ErrDiskLow
// if they may fit later, and with ErrDiskSmall if they are too large for the disk.
func (r *Room) Reserve(total, present int64) error {
	r.total.Store(total)
	r.used.Store(present)
	return noRoom(r.claim.Reserve(max(0, total-present), r.limit()))
}

// Use is called before so many bytes are written. It reserves those that were not announced, and fails like Reserve.
func (r *Room) Use(bytes int) error {
	r.used.Add(int64(bytes))
	return noRoom(r.claim.Use(int64(bytes), r.limit()))
}

// Shrink gives up so many of the reserved bytes, or all that are left. It returns how many that were.
func (r *Room) Shrink(bytes int64) int64 {
	missing := r.claim.Missing()
	bytes = min(bytes, missing)
	r.claim.Set(missing - bytes)
	return bytes
}

// Renew is that of room.Claim.
func (r *Room) Renew() { r.claim.Renew() }

// IsIdle is that of room.Claim.
func (r *Room) IsIdle() bool { return r.claim.IsIdle() }

// Release gives up what was not used. It can be repeated.
func (r *Room) Release() { r.claim.Release() }

type roomKey struct{}

// In returns a context with which the store writes into this room. Without one, each file has a room of its own, of the
// kind Result, and reserves it as it arrives.
func (r *Room) In(ctx context.Context) context.Context { return context.WithValue(ctx, roomKey{}, r) }

// RoomOf returns the room of a context, or nil.
func RoomOf(ctx context.Context) *Room {
	r, _ := ctx.Value(roomKey{}).(*Room)
	return r
}

// roomFor returns the room for a write. One that the context does not have reserves nothing ahead, so it needs no Release.
func (s *Store) roomFor(ctx context.Context) *Room {
	if r := RoomOf(ctx); r != nil {
		return r
	}
	return s.NewRoom(Result)
}

// WithRoom reserves room for files of a known size, and returns the context with which to write them.
func (s *Store) WithRoom(ctx context.Context, kind Kind, size int64) (_ context.Context, release func(), _ error) {
	r := s.NewRoom(kind)
	return r.In(ctx), r.Release, r.Reserve(size, 0)
}
