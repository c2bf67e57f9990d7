package ownscript

import (
	"context"
	"os"

	"consort/cmd/consort/cli/history"
	"consort/shared/filelist"
)

// hashImage implements solve.Project.HashImage.
func (s *Script) hashImage(ctx context.Context, local string) (sha256 string, size int64, _ error) {
	info, err := os.Stat(local)
	if err != nil {
		return "", 0, err
	}
	content, err := s.Origin.Hashes.Hash(ctx, local, info)
	s.Origin.Hashes.Save()
	s.image = history.ContentOf(info, content.SHA256)
	return content.SHA256, info.Size(), err
}

// contentOf describes a file that this machine reads for the job. The SHA-256 is empty if the file cannot be read.
func (s *Script) contentOf(ctx context.Context, p string) history.Content {
	if p == s.Image && s.image.SHA256 != "" {
		return s.image
	}
	info, err := os.Stat(s.local(p))
	if err != nil || !info.Mode().IsRegular() {
		return history.Content{}
	}
	content, _ := s.Origin.Hashes.Hash(ctx, s.local(p), info)
	return history.ContentOf(info, content.SHA256)
}

// ForgetHashes makes the next command read some files and the image again, because their hashes may be wrong.
func (s *Script) ForgetHashes(files filelist.List) {
	hashes := map[string]bool{s.image.SHA256: true}
	for _, e := range files {
		hashes[e.SHA256] = true
	}
	s.Origin.Hashes.Forget(hashes)
	s.Origin.Hashes.Save()
}
