package s3

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/shared/retry"
)

// diskTime is how long a new file stays on the disk of its node: five minutes by default.
func (s *Store) diskTime() time.Duration { return s.cfg.Grace / 12 }

// Run empties this node's disk and fetches the files of definitions. On the leader it removes unused objects.
func (s *Store) Run(ctx context.Context) {
	defer s.transport.CloseIdleConnections()
	var loops sync.WaitGroup
	defer loops.Wait()
	repeat := func(doing string, pause time.Duration, work func(context.Context) error) {
		loops.Go(func() {
			for retry.Sleep(ctx, pause) == nil {
				if err := work(ctx); err != nil && ctx.Err() == nil {
					s.cfg.Logger.Warn(doing+"; will try again", "error", err)
				}
			}
		})
	}
	s.cfg.Hints.AddAll()
	repeat("fetch the files of definitions", 2*time.Second, s.fetchDefinitions)
	repeat("check the bucket", s.diskTime()/5, s.checkOwner)
	repeat("move files to the object store", s.diskTime()/5, s.emptyDisk)
	var unused map[string]string
	repeat("remove unused objects", s.cfg.Grace, func(ctx context.Context) (err error) {
		unused, err = s.removeUnused(ctx, unused)
		return err
	})
}

func (s *Store) fetchDefinitions(ctx context.Context) error {
	sums, all := s.cfg.Hints.Take()
	for _, sum := range sums {
		s.fetchIfDefinition(ctx, sum)
	}
	if !all {
		return nil
	}
	return s.cfg.Records.EachPage(ctx, func(page []content.File) error {
		for _, f := range page {
			s.fetchIfDefinition(ctx, f.SHA256)
		}
		return nil
	})
}

func (s *Store) fetchIfDefinition(ctx context.Context, sum string) {
	if ctx.Err() != nil || !s.cfg.Records.Everywhere(sum) {
		return
	}
	if err := filestore.CopyToDisk(ctx, s, s.cfg.Disk, sum); errors.Is(err, content.ErrAway) {
		s.cfg.Hints.Add(sum)
	}
}

// emptyDisk removes used files from the disk when they are in the bucket. It uploads those that are not: they come from
// a backup or from the local store, or the leader has removed the object just when it was used again.
func (s *Store) emptyDisk(ctx context.Context) error {
	storedBefore := s.cfg.WallClock().Add(-s.diskTime())
	var failure error
	err := s.cfg.Disk.Walk(func(f content.File, stored time.Time) error {
		if record, used := s.cfg.Records.Used(f.SHA256); used && stored.Before(storedBefore) {
			if err := s.moveToBucket(ctx, record, storedBefore); err != nil {
				failure = err // the other files may succeed
			}
		}
		return ctx.Err()
	})
	return errors.Join(err, failure)
}

func (s *Store) moveToBucket(ctx context.Context, f content.File, storedBefore time.Time) error {
	if !s.owned.Load() {
		return s.checkOwner(ctx)
	}
	object, err := s.statObject(f.SHA256)
	if content.IsUnreadable(err) || err == nil && object.Size != f.Size {
		err = s.upload(ctx, f.SHA256)
	} else if err == nil && object.LastModified.Before(s.opened) {
		// The object may be damaged, and the operator may have put this file here to repair it.
		if err = s.upload(ctx, f.SHA256); content.IsUnreadable(err) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	if s.cfg.Records.Everywhere(f.SHA256) {
		return s.cfg.Disk.Renew(ctx, f.SHA256) // so that the next rounds skip it
	}
	_, err = s.cfg.Disk.RemoveUnused(ctx, f.SHA256, storedBefore)
	return err
}

// removeUnused returns the versions of the objects without a record. It removes those that were the same at the last
// call. So the clock of the object store does not matter.
func (s *Store) removeUnused(ctx context.Context, last map[string]string) (map[string]string, error) {
	if !s.cfg.Replica.Leading() {
		return nil, nil
	}
	if err := errors.Join(s.cfg.Records.State.WaitChecked(ctx), s.checkOwner(ctx)); err != nil {
		return nil, err
	}
	unused := map[string]string{}
	var failure error
	err := s.list(ctx, "", func(sum string, object minio.ObjectInfo) bool {
		if !s.cfg.Records.Unknown(sum) {
			return true
		}
		if unused[sum] = version(object); last[sum] == unused[sum] {
			if err := s.remove(ctx, sum, last[sum]); err != nil {
				failure = err
			}
		}
		return s.cfg.Replica.Leading()
	})
	return unused, errors.Join(err, failure)
}

// remove removes an object if it is still unused and unchanged. S3 cannot do that in one step. But the steps take much
// less than diskTime, so that emptyDisk repairs the loss of a file that was uploaded again between them.
func (s *Store) remove(ctx context.Context, sum, unchanged string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := s.cfg.Records.CatchUp(ctx); err != nil || !s.cfg.Records.Unknown(sum) {
		return err
	}
	object, err := s.client.StatObject(ctx, s.cfg.Bucket.Name, s.key(sum), minio.StatObjectOptions{})
	if err != nil || version(object) != unchanged {
		return err
	}
	if object.Size > content.SmallFile {
		if err := s.client.RemoveObject(ctx, s.cfg.Bucket.Name, s.checksumsKey(sum), minio.RemoveObjectOptions{}); err != nil {
			return err
		}
	}
	return s.client.RemoveObject(ctx, s.cfg.Bucket.Name, s.key(sum), minio.RemoveObjectOptions{})
}
