package uploads

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/peer"
	"consort/shared/config"
)

const (
	// promiseLife is how long disk space is kept for an upload that gets no bytes. With the life of the upload instead, a
	// few requests without any data would block the disk for a week.
	promiseLife = 15 * time.Minute

	// earnedFactor is how many bytes an upload keeps from other users for each byte that has arrived. So an upload that
	// sends nothing keeps nothing, and one that has sent 1 % keeps all that it needs.
	earnedFactor = 100

	callRoom = "uploads/room" // whether the node's disk has room for so many bytes
)

// room keeps uploads in progress from being promised the same free disk space. The one that began first has the right.
type room struct {
	disk *content.Store

	mu       sync.Mutex
	promises map[string]promise // by the id of the upload
	made     int64              // promises so far
}

type promise struct {
	number        int64
	owner         string
	size, missing int64
	renewed       time.Time
}

// reserve promises space for the missing bytes of an upload, or checks that it is still there. The earlier uploads of
// the same user count wholly. Those of others count as far as they have earned it, and together for at most half of the
// space. Anonymous callers are others to each other. It fails with content.ErrDiskLow.
func (r *room) reserve(id, owner string, size, missing int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.promises, func(_ string, p promise) bool { return time.Since(p.renewed) > promiseLife })
	wanted, isPromised := r.promises[id]
	if !isPromised {
		r.made++
		wanted = promise{number: r.made, owner: owner, size: size}
	}

	own, others := missing, int64(0)
	for _, p := range r.promises {
		switch {
		case p.number >= wanted.number:
		case p.owner == owner && owner != "":
			own += p.missing
		default:
			others += min(p.missing, earnedFactor*(p.size-p.missing))
		}
	}
	if err := r.disk.CheckRoom(own + min(others, own)); err != nil {
		return err
	}
	wanted.missing, wanted.renewed = missing, time.Now()
	r.promises[id] = wanted
	return nil
}

// update notes how many bytes of an upload are still missing.
func (r *room) update(id string, missing int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, isPromised := r.promises[id]
	if !isPromised || missing == 0 {
		delete(r.promises, id)
		return
	}
	p.missing, p.renewed = missing, time.Now()
	r.promises[id] = p
}

func (s *Service) handleRoom(_ context.Context, _ string, bytes int64) (bool, error) {
	return s.cfg.Disk.CheckRoom(bytes) == nil, nil
}

// checkRoomForCopy refuses a file that no other node could keep. A node that does not answer may have room later.
func (s *Service) checkRoomForCopy(ctx context.Context, bytes int64) error {
	others := s.cfg.Replica.Others()
	if s.cfg.HasBucket || len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, m := range others {
		if hasRoom, err := peer.CallJSON[bool](ctx, s.cfg.Port, m.At(), callRoom, bytes); hasRoom || err != nil {
			return nil
		}
	}
	return fmt.Errorf("%w: no second coordinator has enough free space for a copy of %s; tell the operator",
		content.ErrDiskLow, config.Size(bytes).Decimal())
}
