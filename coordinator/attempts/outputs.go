package attempts

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/uploads"
	"consort/shared/failpoint"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Limits of the outputs of one job.
const (
	MaxFiles = 100_000
	MaxBytes = 16 << 40
)

// Offsets returns how much of each file was received and hashed without a gap, so that the site can resume there.
func (s *Service) Offsets(ctx context.Context, a Attempt, r siteapi.OffsetRequest) (siteapi.OffsetResponse, error) {
	if len(r.Paths) > siteapi.MaxOffsetPaths {
		return siteapi.OffsetResponse{}, fmt.Errorf(
			"%w: at most %d paths at once", command.ErrTooLarge, siteapi.MaxOffsetPaths,
		)
	}
	if _, _, err := s.openAttempt(ctx, a); err != nil {
		return siteapi.OffsetResponse{}, err
	}
	answer := siteapi.OffsetResponse{Offsets: map[string]int64{}, SHA256: map[string]string{}}
	var err error
	if answer.Sealed, err = s.cfg.Uploads.Sealed(a.Job, a.Epoch); err != nil { // first, because it may take a seal back
		return siteapi.OffsetResponse{}, fmt.Errorf("read the seal: %w", err)
	}
	for _, path := range r.Paths {
		offset, sum, err := s.cfg.Uploads.Offset(ctx, a.Job, a.Epoch, path)
		if errors.Is(err, content.ErrNotFound) {
			continue
		}
		if err != nil {
			return siteapi.OffsetResponse{}, fmt.Errorf("offset of %q: %w", path, err)
		}
		answer.Offsets[path], answer.SHA256[path] = offset, sum
	}
	return answer, nil
}

// Seal makes uploaded files durable, checks them and moves them into the store. The answer names the files that are
// not as the site describes them.
func (s *Service) Seal(ctx context.Context, a Attempt, r siteapi.SealRequest) (siteapi.SealResponse, error) {
	if len(r.Files) > siteapi.MaxSealFiles {
		return siteapi.SealResponse{}, fmt.Errorf(
			"%w: at most %d files at once", command.ErrTooLarge, siteapi.MaxSealFiles,
		)
	}
	if _, err := s.UploadLease(ctx, a.Site, a.Job, a.Epoch); errors.Is(err, uploads.ErrNoLease) {
		return siteapi.SealResponse{}, command.ErrStale
	} else if err != nil {
		return siteapi.SealResponse{}, err
	}
	files := make([]uploads.ManifestFile, len(r.Files))
	for i, f := range r.Files {
		files[i] = uploads.ManifestFile{Path: f.Path, Size: f.Size, SHA256: f.SHA256}
	}
	err := s.cfg.Uploads.Seal(ctx, a.Job, a.Epoch, files)
	if err == nil {
		err = s.makeSafe(ctx, files)
	}
	var refused *uploads.SealError
	if !errors.As(err, &refused) {
		return siteapi.SealResponse{}, err
	}
	var answer siteapi.SealResponse
	for _, p := range refused.Problems {
		answer.Bad = append(answer.Bad, siteapi.BadFile{Path: p.Path, Problem: string(p.Kind)})
	}
	return answer, nil
}

// StageManifest stores one part of the list of outputs. This attempt must have sealed every file in it: knowing the
// hash of somebody else's file must not be enough to get the file.
func (s *Service) StageManifest(ctx context.Context, a Attempt, part siteapi.ManifestPart) (siteapi.Answer, error) {
	if len(part.Files) == 0 || len(part.Files) > siteapi.MaxManifestPart {
		return siteapi.Answer{}, fmt.Errorf(
			"%w: a part of a manifest has 1 to %d files", command.ErrInvalid, siteapi.MaxManifestPart,
		)
	}
	if part.Part < 0 || part.Part > MaxFiles {
		return siteapi.Answer{}, fmt.Errorf("%w: part %d", command.ErrInvalid, part.Part)
	}
	if _, _, err := s.openAttempt(ctx, a); err != nil {
		return siteapi.Answer{}, err
	}
	body := &command.StageManifest{Job: a.Job, Epoch: a.Epoch, Site: a.Site, Part: int32(part.Part)}
	for _, f := range part.Files {
		if err := s.checkSealed(ctx, a, f); err != nil {
			return siteapi.Answer{}, err
		}
		body.Files = append(body.Files, &command.File{
			Output: f.Output, Path: f.Path, Sha256: f.SHA256, Size: f.Size, ContentType: f.ContentType,
		})
	}
	answer, err := s.propose(ctx, a, body)
	failpoint.Here("coordinator-between-manifest-parts")
	return answer, err
}

// checkSealed fails if the attempt has not sealed a file.
func (s *Service) checkSealed(ctx context.Context, a Attempt, f siteapi.ManifestFile) error {
	if !ids.ValidSHA256(f.SHA256) || f.Size < 0 {
		return fmt.Errorf("%w: the SHA-256 or the size of file %.256q is malformed", command.ErrInvalid, f.Path)
	}
	size, sum, err := s.cfg.Uploads.Offset(ctx, a.Job, a.Epoch, f.Path)
	if errors.Is(err, uploads.ErrBadPath) {
		return fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	if err != nil {
		return fmt.Errorf("look for sealed file %.256q: %w", f.Path, err)
	}
	stored, err := s.cfg.Files.Stat(f.SHA256)
	if err != nil || size != f.Size || sum != f.SHA256 || stored.Size != f.Size {
		return fmt.Errorf("%w: %.256q is not sealed", command.ErrIncomplete, f.Path)
	}
	return nil
}
