package ownscript

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"consort/shared/filelist"
)

// hash fills in the content of a file, which is read only if it may have changed since an earlier command.
func (s *Script) hash(ctx context.Context, f *file, local string) (err error) {
	f.Content, err = s.Origin.Hashes.Hash(ctx, local, f.info)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.isUnread = true
		return nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errChanged(local)
	}
	return err
}

// hashImage implements solve.Project.HashImage.
func (s *Script) hashImage(ctx context.Context, local string) (sha256 string, size int64, _ error) {
	info, err := os.Stat(local)
	if err != nil {
		return "", 0, err
	}
	content, err := s.Origin.Hashes.Hash(ctx, local, info)
	s.Origin.Hashes.Save()
	s.imageSHA256 = content.SHA256
	return content.SHA256, info.Size(), err
}

// ForgetHashes makes the next command read some files and the image again, because their hashes may be wrong.
func (s *Script) ForgetHashes(files filelist.List) {
	hashes := map[string]bool{s.imageSHA256: true}
	for _, e := range files {
		hashes[e.SHA256] = true
	}
	s.Origin.Hashes.Forget(hashes)
	s.Origin.Hashes.Save()
}
