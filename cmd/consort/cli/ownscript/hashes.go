package ownscript

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"consort/shared/delivery"
	"consort/shared/filelist"
)

// hash fills in the content of a file, which is read only if it may have changed since an earlier command.
func (s *Script) hash(ctx context.Context, f *file, local string) (err error) {
	f.Content, err = s.Origin.hashes.Hash(ctx, local, f.info)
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
	content, err := s.Origin.hashes.Hash(ctx, local, info)
	s.Origin.hashes.Save()
	s.imageSHA256 = content.SHA256
	return content.SHA256, info.Size(), err
}

// ForgetHashes makes the next command read some files and the image again, because their hashes may be wrong.
func (s *Script) ForgetHashes(files filelist.List) {
	hashes := map[string]bool{s.imageSHA256: true}
	for _, e := range files {
		hashes[e.SHA256] = true
	}
	s.Origin.hashes.Forget(hashes)
	s.Origin.hashes.Save()
}

// rememberedHash returns the SHA-256 of an unchanged file, or "". A file is never replaced or removed on its word.
func (o *Origin) rememberedHash(local string) string {
	info, err := os.Stat(local)
	if err != nil || o.hashes == nil {
		return ""
	}
	content, _ := o.hashes.Lookup(local, info)
	return content.SHA256
}

// hashOf is rememberedHash, but reads the file if necessary.
func (o *Origin) hashOf(ctx context.Context, local string) string {
	if sum := o.rememberedHash(local); sum != "" {
		return sum
	}
	return delivery.Hash(ctx, local)
}
