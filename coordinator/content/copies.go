package content

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/atomicfile"
	"consort/shared/failpoint"
	"consort/shared/ids"
)

const (
	// syncWorkers is how many files are synced at the same time. The file system writes their metadata together.
	syncWorkers = 32
	// checkedFor is how long Renew trusts a large file that was stored or renewed.
	checkedFor = 24 * time.Hour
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
	info, err := os.Stat(s.pathOf(sum))
	if err == nil && f.Size() > SmallFile && s.clock().Sub(info.ModTime()) > checkedFor {
		err = s.Verify(ctx, sum)
	}
	if err != nil {
		return err
	}
	return s.touch(sum)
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
