package filestore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"consort/coordinator/content"
	"consort/shared/ids"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// ErrElsewhere is added to the error for files that do not fit on this node, if other nodes have room for them.
var ErrElsewhere = errors.New("another coordinator has room")

// renewEvery is how often other nodes hear that room for copies is still needed.
const renewEvery = room.IdleTime / 3

// Copies keeps room on the nodes that files will be copied to.
type Copies interface {
	// HoldRoom reserves room under a key on each node that has it, for room.IdleTime. A call with the same key and size
	// only extends that time. It fails like content.Room.Reserve if the files could not be made safe.
	HoldRoom(ctx context.Context, key string, bytes int64) error
	// ReleaseRoom gives up what the copies have not used.
	ReleaseRoom(ctx context.Context, key string)
	// CheckRoom fails like HoldRoom, but reserves nothing. It returns true if the files could be made safe without this
	// node.
	CheckRoom(ctx context.Context, bytes int64) (elsewhere bool, err error)
}

// NoCopies is the Copies of a store that needs no other disk.
type NoCopies struct{}

// HoldRoom does nothing.
func (NoCopies) HoldRoom(context.Context, string, int64) error { return nil }

// ReleaseRoom does nothing.
func (NoCopies) ReleaseRoom(context.Context, string) {}

// CheckRoom returns true, because any other node may have room.
func (NoCopies) CheckRoom(context.Context, int64) (bool, error) { return true, nil }

// Reservation is the room for files that arrive at this node: on its disk, and for their copies. Small files and logs
// reserve nothing on other nodes, because that would cost each job a round trip. The methods can be called concurrently.
type Reservation struct {
	*content.Room
	copies Copies
	key    string
	busy   atomic.Int32 // see KeepAlive

	mu      sync.Mutex
	renewal *time.Timer // nil: no room is held on other nodes
}

// NewReservation returns a Reservation in which nothing is reserved yet. The caller calls Release.
func NewReservation(disk *content.Store, copies Copies, kind content.Kind) *Reservation {
	return &Reservation{Room: disk.NewRoom(kind), copies: copies, key: ids.NewKey()}
}

// Reserve is content.Room.Reserve on all disks. Its error can also be ErrElsewhere. After an error nothing is reserved.
func (r *Reservation) Reserve(ctx context.Context, total, present int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopRenewals()
	err := r.Room.Reserve(total, present)
	if total <= siteapi.SmallResult || r.IsEssential() {
		return err
	}
	if err != nil {
		r.copies.ReleaseRoom(ctx, r.key)
		if elsewhere, _ := r.copies.CheckRoom(ctx, total); elsewhere {
			return elsewhereError{err}
		}
		return err
	}

	if err := r.copies.HoldRoom(ctx, r.key, total); err != nil {
		r.Room.Release()
		return err
	}
	r.renewLater(total)
	return nil
}

// elsewhereError has the text of its cause, because users cannot choose a node.
type elsewhereError struct{ error }

func (e elsewhereError) Unwrap() []error { return []error{e.error, ErrElsewhere} }

// renewLater keeps the room on the other nodes for as long as that on this one. The caller holds mu.
func (r *Reservation) renewLater(total int64) {
	var own *time.Timer
	own = time.AfterFunc(renewEvery, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.renewal != own {
			return
		}
		if r.busy.Load() > 0 {
			r.Renew()
		}
		if r.busy.Load() > 0 || !r.IsIdle() {
			_ = r.copies.HoldRoom(context.Background(), r.key, total) // the copy finds out if the room is gone
		}
		r.renewLater(total)
	})
	r.renewal = own
}

// stopRenewals reports whether there were any. The caller holds mu.
func (r *Reservation) stopRenewals() bool {
	if r.renewal == nil {
		return false
	}
	r.renewal.Stop()
	r.renewal = nil
	return true
}

// KeepAlive keeps the room although no bytes arrive, until end is called. It is for the time in which the sender waits
// for this node.
func (r *Reservation) KeepAlive() (end func()) {
	r.busy.Add(1)
	r.Renew()
	return func() { r.busy.Add(-1) }
}

// Release gives up what was not used. It can be repeated, and Reserve can follow.
func (r *Reservation) Release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Room.Release()
	if r.stopRenewals() {
		r.copies.ReleaseRoom(context.Background(), r.key)
	}
}

type reservationKey struct{}

// In returns a context with which Service.Put writes into this room.
func (r *Reservation) In(ctx context.Context) context.Context {
	return context.WithValue(r.Room.In(ctx), reservationKey{}, r)
}

// NewReservation is the function of that name for this store.
func (s *Service) NewReservation(kind content.Kind) *Reservation {
	return NewReservation(s.disk, s.Copies(), kind)
}

// CheckUpload fails like Reservation.Reserve if an upload of a size would be refused now. It reserves nothing.
func (s *Service) CheckUpload(ctx context.Context, size int64) error {
	if err := s.disk.CheckRoom(size); err != nil || size <= siteapi.SmallResult {
		return err
	}
	_, err := s.Copies().CheckRoom(ctx, size)
	return err
}
