package state

import (
	"fmt"

	"consort/shared/room"
)

// neededSpace is enough for a transaction, and for the memory table that it may fill.
const neededSpace = 32 << 20

// checkSpace fails if the disk is almost full. Badger writes through memory maps of sparse files, so it gets no error
// from a full disk: the kernel sends SIGBUS, and package mapfault ends the process at once. The files cannot be
// allocated in advance, because Badger writes to each as soon as it has created it.
func (s *Store) checkSpace() error {
	disk, err := room.Measure(s.cfg.Dir)
	if err != nil || disk.Size == 0 {
		return nil // unknown; the write will show whether the disk works
	}
	if disk.Free < neededSpace {
		return fmt.Errorf("the disk is full: %.1f MiB are free in %s; make room there, and start this node again",
			float64(disk.Free)/(1<<20), s.cfg.Dir)
	}
	return nil
}

// checkWritable returns why nothing can be written any more, or nil. The caller holds applying.
func (s *Store) checkWritable() error {
	if s.halted == nil {
		s.halted = s.checkSpace()
	}
	return s.halted
}
