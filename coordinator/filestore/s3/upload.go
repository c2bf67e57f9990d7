package s3

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
)

const (
	parallelUploads = 16
	slowestRate     = 100 << 10 // bytes per second
)

// MakeSafe uploads the files that are on this node's disk, and looks for the objects of the others.
func (s *Store) MakeSafe(ctx context.Context, files []content.File) error {
	work, failed := errgroup.WithContext(ctx)
	work.SetLimit(parallelUploads)
	for _, f := range files {
		work.Go(func() error {
			if failed.Err() != nil {
				return failed.Err()
			}
			return s.makeSafe(ctx, f.SHA256)
		})
	}
	return work.Wait()
}

// makeSafe also uploads a file whose object exists. That repairs it, and protects it from removeUnused.
func (s *Store) makeSafe(ctx context.Context, sum string) error {
	if s.uploaded.Has(sum) {
		if _, err := s.statObject(sum); err == nil {
			return nil
		}
	}
	err := s.upload(ctx, sum)
	if content.IsUnreadable(err) {
		_, err = s.statObject(sum)
	}
	return err
}

// upload copies a file from the disk to the bucket. A repeated request waits for the upload of the first.
func (s *Store) upload(ctx context.Context, sum string) error {
	_, err, _ := s.uploads.Do(sum, func() (any, error) {
		f, err := s.cfg.Disk.Open(sum)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if !s.owned.Load() {
			err = s.checkOwner(ctx)
		}
		if err == nil {
			err = s.putFile(ctx, sum, f)
		}
		if err != nil {
			s.cfg.Logger.Warn("write to the object store", "object", s.key(sum), "error", err)
			return nil, fmt.Errorf("%w: the object store does not accept it", content.ErrNotSafe)
		}
		s.uploaded.Add(sum, s.diskTime())
		s.damaged.Delete(sum)
		return nil, nil
	})
	return err
}

func (s *Store) putFile(ctx context.Context, sum string, f *content.Reader) error {
	if err := s.put(ctx, s.key(sum), f, f.Size()); err != nil || f.Size() <= content.SmallFile {
		return err
	}
	checksums, err := s.cfg.Disk.Checksums(content.File{SHA256: sum, Size: f.Size()})
	if err != nil {
		return err
	}
	return s.putChecksums(ctx, sum, checksums)
}

func (s *Store) putChecksums(ctx context.Context, sum string, checksums content.Checksums) error {
	return s.put(ctx, s.checksumsKey(sum), bytes.NewReader(checksums), int64(len(checksums)))
}

// put lets the server check each part by its MD5, which all servers support. r is read once and in order, so that a
// content.Reader loads each block once.
func (s *Store) put(ctx context.Context, key string, r io.Reader, size int64) error {
	if size > content.SmallFile {
		if err := s.largeSlots.Acquire(ctx, 1); err != nil {
			return err
		}
		defer s.largeSlots.Release(1)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*askTimeout+time.Duration(size/slowestRate)*time.Second)
	defer cancel()
	_, err := s.client.PutObject(ctx, s.cfg.Bucket.Name, key, struct{ io.Reader }{r}, size,
		minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true})
	return err
}
