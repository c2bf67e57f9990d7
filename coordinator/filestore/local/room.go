package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/shared/config"
)

// This file keeps room for the copies of files that are arriving at another node. Their SHA-256, and so their owners,
// are not known yet. So each voter that has the room keeps it.

const callRoom = "files/room"

// roomRequest asks a node for room. Without a key it reserves nothing, and without bytes it releases the key's room.
type roomRequest struct {
	Key   string
	Bytes int64
}

// roomAnswer is the answer to a roomRequest.
type roomAnswer struct {
	HasRoom    bool
	IsTooSmall bool
}

// heldRooms has what this node keeps for others.
type heldRooms struct {
	mu    sync.Mutex
	byKey map[string]*heldRoom
}

type heldRoom struct {
	*content.Room
	node  string
	bytes int64 // as asked for
	given int64 // to copies that have begun
}

func (s *Store) handleRoom(_ context.Context, caller string, r roomRequest) (roomAnswer, error) {
	var err error
	if r.Key == "" {
		err = s.cfg.Disk.CheckRoom(r.Bytes)
	} else {
		err = s.held.hold(s.cfg.Disk, caller, r)
	}
	return roomAnswer{HasRoom: err == nil, IsTooSmall: errors.Is(err, content.ErrDiskSmall)}, nil
}

func (h *heldRooms) hold(disk *content.Store, node string, r roomRequest) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byKey, func(_ string, held *heldRoom) bool { return held.IsIdle() })
	held := h.byKey[r.Key]
	if held == nil {
		held = &heldRoom{Room: disk.NewRoom(content.Ordinary), node: node}
	}
	if held.bytes != r.Bytes {
		held.bytes = r.Bytes
		if err := held.Reserve(r.Bytes, held.given); err != nil || r.Bytes == 0 {
			delete(h.byKey, r.Key)
			return err
		}
		h.byKey[r.Key] = held
	}
	held.Renew()
	return nil
}

// giveToCopy frees so many bytes of the room of a node, just before a copy from there reserves them.
func (h *heldRooms) giveToCopy(node string, bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, held := range h.byKey {
		if held.node == node {
			given := held.Shrink(bytes)
			held.given += given
			bytes -= given
		}
	}
}

// Copies implements filestore.Store.
func (s *Store) Copies() filestore.Copies { return s }

// HoldRoom implements filestore.Copies.
func (s *Store) HoldRoom(ctx context.Context, key string, bytes int64) error {
	_, err := s.askForRoom(ctx, roomRequest{Key: key, Bytes: bytes}, SafeCopies-1)
	return err
}

// ReleaseRoom implements filestore.Copies. It does not wait: the room of a node that does not answer lapses.
func (s *Store) ReleaseRoom(ctx context.Context, key string) {
	_, _ = s.askForRoom(ctx, roomRequest{Key: key}, 0)
}

// CheckRoom implements filestore.Copies.
func (s *Store) CheckRoom(ctx context.Context, bytes int64) (bool, error) {
	nodes, err := s.askForRoom(ctx, roomRequest{Bytes: bytes}, SafeCopies)
	return nodes >= SafeCopies, err
}

// askForRoom asks all other voters, and returns how many have room as soon as that is enough. It fails if none has.
func (s *Store) askForRoom(ctx context.Context, r roomRequest, enough int) (withRoom int, _ error) {
	others := slices.DeleteFunc(s.voters(), func(m replica.Member) bool { return m.ID == s.cfg.Node })
	answers := make(chan roomAnswer, len(others))
	for _, m := range others {
		go func() { answers <- s.askNodeForRoom(context.WithoutCancel(ctx), m, r) }()
	}

	tooSmall := 0
	for asked := 0; asked < len(others) && withRoom < enough; asked++ {
		switch answer := <-answers; {
		case answer.HasRoom:
			withRoom++
		case answer.IsTooSmall:
			tooSmall++
		}
	}
	size := config.Size(r.Bytes).Decimal()
	switch {
	case withRoom > 0 || len(others) == 0:
		return withRoom, nil
	case tooSmall == len(others):
		return 0, fmt.Errorf("%w: no second coordinator can hold a copy of %s", content.ErrDiskSmall, size)
	}
	return 0, fmt.Errorf("%w: no second coordinator has room for a copy of %s", content.ErrDiskLow, size)
}

func (s *Store) askNodeForRoom(ctx context.Context, m replica.Member, r roomRequest) roomAnswer {
	if s.silence.isSilent(m.ID) {
		return roomAnswer{}
	}
	ctx, done := s.limitWait(ctx, m, askTimeout)
	defer done()
	answer, err := peer.CallJSON[roomAnswer](ctx, s.cfg.Port, m.At(), callRoom, r)
	if errors.Is(err, peer.ErrNoHandler) { // the cluster is being upgraded
		return roomAnswer{HasRoom: true}
	}
	return answer
}
