package attempts

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/sftpserver"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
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
	var err error
	if isStayUpload(a.Epoch) {
		_, err = s.wantedStay(ctx, a)
	} else {
		_, _, err = s.openAttempt(ctx, a)
	}
	if err != nil {
		return siteapi.OffsetResponse{}, err
	}
	for _, path := range r.Paths {
		if err := sftpserver.CheckPath(path); err != nil {
			return siteapi.OffsetResponse{}, fmt.Errorf("%w: the name of output %.256q: %w", command.ErrInvalid, path, err)
		}
	}
	return s.offsets.at(ctx, r.Node, a, r)
}

func (s *Service) offsetsHere(ctx context.Context, a Attempt, r siteapi.OffsetRequest) (siteapi.OffsetResponse, error) {
	answer := siteapi.OffsetResponse{Node: s.cfg.Node, Offsets: map[string]int64{}, SHA256: map[string]string{}}
	var err error
	if answer.Sealed, err = s.cfg.Uploads.Sealed(a.Job, a.Epoch); err != nil { // first, because it may take a seal back
		return siteapi.OffsetResponse{}, fmt.Errorf("check whether the attempt's uploaded files were already "+
			"verified: %w", err)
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
	if answer.Sealed {
		answer.Proofs, err = s.proveSealed(ctx, a, r.Paths)
	}
	return answer, err
}

// proveSealed does the last steps of a seal, which may have been interrupted. It leaves out paths that are not in
// the seal: a site must not learn whether the store has the same content from somebody else.
func (s *Service) proveSealed(ctx context.Context, a Attempt, paths []string) (map[string]string, error) {
	proofs := map[string]string{}
	var files []sftpserver.ManifestFile
	for _, path := range paths {
		f, isSealed, err := s.cfg.Uploads.SealedFile(a.Job, a.Epoch, path)
		if err != nil {
			return nil, err
		}
		if isSealed {
			files, proofs[path] = append(files, f), s.outputProof(a, path, f.SHA256, f.Size)
		}
	}
	return proofs, s.makeSafe(ctx, files)
}

// Seal makes uploaded files durable, checks them and moves them into the store. The answer names the files that are
// not as the site describes them.
func (s *Service) Seal(ctx context.Context, a Attempt, r siteapi.SealRequest) (siteapi.SealResponse, error) {
	if len(r.Files) > siteapi.MaxSealFiles {
		return siteapi.SealResponse{}, fmt.Errorf(
			"%w: at most %d files at once", command.ErrTooLarge, siteapi.MaxSealFiles,
		)
	}
	if isStayUpload(a.Epoch) {
		return s.sealStay(ctx, a, r)
	}
	if _, err := s.UploadLease(ctx, a.Site, a.Job, a.Epoch); errors.Is(err, sftpserver.ErrNoLease) {
		return siteapi.SealResponse{}, command.ErrStale
	} else if err != nil {
		return siteapi.SealResponse{}, err
	}
	return s.seal.at(ctx, r.Node, a, r)
}

func (s *Service) sealHere(ctx context.Context, a Attempt, r siteapi.SealRequest) (siteapi.SealResponse, error) {
	proofs := make([]string, len(r.Files))
	files := make([]sftpserver.ManifestFile, len(r.Files))
	for i, f := range r.Files {
		files[i] = sftpserver.ManifestFile{Path: f.Path, Size: f.Size, SHA256: f.SHA256}
		proofs[i] = s.outputProof(a, f.Path, f.SHA256, f.Size)
	}
	seal := s.cfg.Uploads.Seal
	if r.CanResend && !isStayUpload(a.Epoch) {
		seal = s.cfg.Uploads.SealInMemory
	}
	s.countSealed(a, files)
	defer s.cfg.Uploads.KeepRoom(a.Job, a.Epoch)()
	err := seal(ctx, a.Job, a.Epoch, files)
	if err == nil {
		err = s.makeSafe(ctx, files)
	}
	if err == nil {
		return siteapi.SealResponse{Proofs: proofs}, nil
	}

	var refused *sftpserver.SealError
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
			"%w: the agent must send the list of output files in parts of 1 to %d files", command.ErrInvalid, siteapi.MaxManifestPart,
		)
	}
	if part.Part < 0 || part.Part > MaxFiles {
		return siteapi.Answer{}, fmt.Errorf("%w: part %d", command.ErrInvalid, part.Part)
	}
	j, _, err := s.openAttempt(ctx, a)
	if err != nil {
		return siteapi.Answer{}, err
	}
	body := &command.StageManifest{Job: a.Job, Epoch: a.Epoch, Site: a.Site, Part: int32(part.Part)}
	var checks errgroup.Group
	checks.SetLimit(32) // each may ask other nodes
	for _, f := range part.Files {
		checks.Go(func() error { return s.checkSealed(a, f) })
		file := &command.File{
			Output: f.Output, Path: f.Path, Sha256: f.SHA256, Size: f.Size, ContentType: f.ContentType, Stayed: f.Stays,
			Secret: usertext.Clip(f.Secret, maxName),
		}
		if f.Output == definition.CheckpointOutput {
			file.Mode, file.ModifiedNs = f.Mode&uint32(fs.ModePerm), f.ModifiedNs
		}
		if ids.IsScript(j.Definition) {
			file.ModifiedNs, file.Change = f.ModifiedNs, changes[f.Change]
		}
		body.Files = append(body.Files, file)
	}
	if err := checks.Wait(); err != nil {
		return siteapi.Answer{}, err
	}
	if err := s.arrivalsOf(a.Site, j).add(a, proto.Size(body)); err != nil {
		return siteapi.Answer{}, err
	}
	answer, err := s.propose(ctx, a, body)
	failpoint.Here("coordinator-between-manifest-parts")
	return answer, err
}

var changes = map[siteapi.Change]command.File_Change{
	siteapi.Written: command.File_WRITTEN, siteapi.PassedOn: command.File_PASSED_ON,
}

// checkSealed fails if the attempt has not sealed a file.
func (s *Service) checkSealed(a Attempt, f siteapi.ManifestFile) error {
	folder, isFolder := strings.CutSuffix(f.Path, "/")
	if isFolder && f.SHA256 == "" && f.Size == 0 && !f.Stays && sftpserver.CheckPath(folder) == nil {
		return nil
	}
	if !ids.ValidSHA256(f.SHA256) || f.Size < 0 {
		return fmt.Errorf("%w: the SHA-256 or the size of file %.256q is malformed", command.ErrInvalid, f.Path)
	}
	if err := sftpserver.CheckPath(f.Path); err != nil {
		return fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	if f.Stays && ids.IsPersonal(a.Site) { // it could claim the hash of another user's file
		return fmt.Errorf("%w: results cannot be kept at a personal site", command.ErrInvalid)
	} else if f.Stays { // it is not read before the site has sent it
		return nil
	}

	isProven := hmac.Equal([]byte(f.Proof), []byte(s.outputProof(a, f.Path, f.SHA256, f.Size)))
	stored, err := s.cfg.Files.Stat(f.SHA256)
	if isProven && errors.Is(err, content.ErrAway) {
		return err
	}
	if err != nil || !isProven || stored.Size != f.Size {
		return fmt.Errorf("%w: the coordinator has no verified upload of the output file %.256q", command.ErrIncomplete, f.Path)
	}
	return nil
}

func (s *Service) outputProof(a Attempt, path, sha256sum string, size int64) string {
	return s.proof(a, "output "+strconv.Quote(path), sha256sum, size)
}
