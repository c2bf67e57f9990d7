package content

import (
	"context"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/atomicfile"
	"consort/shared/failpoint"
	"consort/shared/ids"
)

const (
	// syncWorkers is how many files are synced at the same time. The file system writes their metadata together.
	syncWorkers = 32
	slowCopy    = 5 << 20 // bytes per second
)

// ReceiveCopy reads a known file from r. The caller must then call finish, which moves it into the store; that takes
// long, and can be done for many files at once. The file is durable after SyncFolders. The error is ErrCorrupt if r has
// other bytes.
func (s *Store) ReceiveCopy(ctx context.Context, r io.Reader, want File) (finish func() error, err error) {
	if err := s.space.checkSoft(); err != nil {
		return nil, err
	}
	f, got, err := s.writeTemporary(ctx, io.LimitReader(r, want.Size), want.Size)
	failpoint.Here("content-mid-copy")
	switch {
	case err != nil:
		return nil, err
	case got == want:
		return func() error { return s.moveInSynced(f, want.SHA256) }, nil
	case got.Size < want.Size:
		err = io.ErrUnexpectedEOF
	default:
		err = ErrCorrupt
	}
	discard(f)
	return nil, fmt.Errorf("the copy of %s: %w", want.SHA256, err)
}

// Renew checks a file and sets its time to now, as if it were stored again.
func (s *Store) Renew(ctx context.Context, sum string) error {
	f, err := s.Open(sum)
	if err != nil {
		return err
	}
	defer f.Close()
	if f.Size() > SmallFile && !s.justChecked.Has(sum) {
		if err := s.Verify(ctx, sum); err != nil {
			return err
		}
		s.markChecked(sum)
	}
	return s.touch(sum)
}

// markChecked lets Renew trust a large file for as long as another node may need to copy or check it.
func (s *Store) markChecked(sum string) {
	if f, _ := s.Stat(sum); f.Size > SmallFile {
		s.justChecked.Add(sum, 30*time.Second+time.Duration(f.Size/slowCopy)*time.Second)
	}
}

// SyncFolders makes the names of stored files durable.
func (s *Store) SyncFolders(sums []string) error {
	var syncs errgroup.Group
	syncs.SetLimit(syncWorkers)
	begun := map[string]bool{}
	for _, sum := range sums {
		if ids.ValidSHA256(sum) && !begun[s.Folder(sum)] {
			begun[s.Folder(sum)] = true
			syncs.Go(func() error { return atomicfile.SyncDir(s.Folder(sum)) })
		}
	}
	return syncs.Wait()
}
