package content

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/failpoint"
)

const slowCopy = 5 << 20 // bytes per second

// Copy is a checked file that is not durable yet.
type Copy struct {
	path   string
	hasher *Hasher
}

// ReceiveCopy reads a known file from r. The caller must pass it to StoreCopies. The error is ErrCorrupt if r has other
// bytes, and that of Room.Reserve if the file does not fit.
func (s *Store) ReceiveCopy(ctx context.Context, r io.Reader, want File, kind Kind) (*Copy, error) {
	ctx, release, err := s.WithRoom(ctx, kind, want.Size)
	if err != nil {
		return nil, err
	}
	defer release()
	f, got, err := s.writeTemporary(ctx, io.LimitReader(r, want.Size), want.Size)
	failpoint.Here("content-mid-copy")
	switch {
	case err != nil:
		return nil, err
	case got.File() == want:
		StartWriteback(f, 0, want.Size)
		if err = f.Close(); err == nil {
			return &Copy{f.Name(), got}, nil
		}
	case got.size < want.Size:
		err = io.ErrUnexpectedEOF
	default:
		err = ErrCorrupt
	}
	discard(f)
	return nil, fmt.Errorf("the copy of the stored file %s: %w", want.SHA256, err)
}

// StoreCopies moves copies into the store. They are durable after SyncFolders. All are synced before the first is
// moved: each change between two syncs would make the file system write its journal again.
func (s *Store) StoreCopies(copies []*Copy) error {
	var syncs errgroup.Group
	syncs.SetLimit(syncWorkers)
	for _, c := range copies {
		syncs.Go(c.sync)
	}
	err := syncs.Wait()
	for _, c := range copies {
		if err == nil {
			err = s.MoveIn(c.path, c.hasher.File().SHA256, c.hasher)
		}
		if err != nil {
			os.Remove(c.path)
		}
	}
	if err != nil {
		return DiskError("store a copy", err)
	}
	return nil
}

func (c *Copy) sync() error {
	f, err := os.Open(c.path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Renew checks a file and sets its time to now, as if it were stored again.
func (s *Store) Renew(ctx context.Context, sum string) error {
	file, err := s.Stat(sum)
	if err != nil {
		return err
	}
	if !s.justChecked.Has(sum) {
		if err := s.Verify(ctx, sum); err != nil {
			return err
		}
		s.markChecked(file)
	}
	return s.Touch(sum)
}

// markChecked lets Renew trust a file for as long as another node may need to copy or check it.
func (s *Store) markChecked(f File) {
	s.justChecked.Add(f.SHA256, 10*time.Second+time.Duration(f.Size/slowCopy)*time.Second)
}
