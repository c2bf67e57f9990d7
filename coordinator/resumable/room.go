package resumable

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

	callRoom = "uploads/room" // whether the node's disk has room for so many bytes
)

// room keeps uploads in progress from being promised the same free disk space.
type room struct {
	disk *content.Store

	mu       sync.Mutex
	promises map[string]promise // by the id of the upload
}

type promise struct {
	bytes int64
	made  time.Time
}

// reserve promises space for the missing bytes of an upload. It fails with content.ErrDiskLow.
func (r *room) reserve(id string, bytes int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.promises, func(_ string, p promise) bool { return time.Since(p.made) > promiseLife })
	if _, isPromised := r.promises[id]; isPromised {
		return nil
	}
	all := bytes
	for _, p := range r.promises {
		all += p.bytes
	}
	if err := r.disk.CheckRoom(all); err != nil {
		return err
	}
	r.promises[id] = promise{bytes, time.Now()}
	return nil
}

// update notes how many bytes of an upload are still missing.
func (r *room) update(id string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.promises[id] = (promise{bytes, time.Now()}); bytes == 0 {
		delete(r.promises, id)
	}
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
	return fmt.Errorf("%w: no second coordinator has room for a copy of %s; tell the operator",
		content.ErrDiskLow, config.Size(bytes).Decimal())
}
