package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/uploads"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
)

// uploadReference matches "upload:<id>", and the address of an upload, which is all that a tus client tells its user.
var uploadReference = lazyregexp.New(
	`^(?:` + userapi.UploadScheme + `|https?://[^?#]+` + userapi.APIPrefix + `/uploads/)([0-9a-f]{32})$`)

// Take returns the file of a finished resumable upload of the request's user. It counts for the user already.
func (u *Uploads) Take(ctx context.Context, id string) (Upload, error) {
	finished, err := u.service.cfg.Resumable.Finished(ctx, u.principal, id)
	if err != nil {
		return Upload{}, err
	}
	return Upload{
		FileName:    CleanFileName(finished.Described.FileName),
		ContentType: MediaType(finished.Described.ContentType),
		Content:     content.File{SHA256: finished.Sha256, Size: finished.Size},
	}, nil
}

// ConsumeUpload deletes a finished resumable upload of p, and calls use with its bytes. So they do not count for p's
// limit together with the files that are made of them. It fails with ErrFilesGone.
func (s *Service) ConsumeUpload(ctx context.Context, p auth.Principal, id string, use func(io.Reader) error) error {
	finished, err := s.cfg.Resumable.Finished(ctx, p, id)
	if errors.Is(err, uploads.ErrNotFound) {
		return fmt.Errorf("the upload %.40q: %w", id, ErrFilesGone)
	} else if err != nil {
		return err
	}
	defer s.cfg.Files.Hold(finished.Sha256)()
	f, err := s.cfg.Files.Open(finished.Sha256)
	if err != nil {
		return fmt.Errorf("open the upload %s: %w", id, err)
	}
	defer f.Close()
	if err := s.cfg.Resumable.Delete(ctx, p, id); err != nil {
		return err
	}
	return use(f)
}

// takeUploads returns a request in which the resumable uploads that inputs name have become its Uploads.
func (s *Service) takeUploads(
	ctx context.Context, p auth.Principal, d *definition.Definition, r Request,
) (Request, error) {
	given := r.Parameters
	for _, name := range givenInputs(d, given) {
		if !slices.ContainsFunc(given[name], isUploadReference) {
			continue
		}
		for _, text := range given[name] {
			m := uploadReference.FindStringSubmatch(strings.TrimSpace(text))
			if m == nil {
				continue
			}
			file, err := s.Uploads(p).Take(ctx, m[1])
			if errors.Is(err, uploads.ErrNotFound) || errors.Is(err, command.ErrInvalid) {
				return r, invalidInput(name, "%s", strings.TrimPrefix(err.Error(), command.ErrInvalid.Error()+": "))
			} else if err != nil {
				return r, err
			}
			file.Name, file.FileName = name, cmp.Or(file.FileName, name)
			r.Uploads = append(slices.Clip(r.Uploads), file)
		}
		r.Parameters = maps.Clone(r.Parameters)
		if r.Parameters[name] = slices.DeleteFunc(slices.Clone(given[name]), isUploadReference); len(r.Parameters[name]) == 0 {
			delete(r.Parameters, name)
		}
	}
	return r, nil
}

func isUploadReference(text string) bool { return uploadReference.MatchString(strings.TrimSpace(text)) }
