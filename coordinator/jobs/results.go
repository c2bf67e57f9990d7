package jobs

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/shared/uws"
)

// File is an open file of the content store, with the headers of its download.
type File struct {
	*content.Reader
	Name        string
	ContentType string
	SHA256      string
	Size        int64
}

// Output returns the result with this id, nil if there is none. "result" is the main one, which comes first.
func (j *Job) Output(id string) *command.Output {
	if j.Results == nil || len(j.Results.Outputs) == 0 {
		return nil
	}
	if id == "result" && !j.lacksMain {
		return j.Results.Outputs[0]
	}
	for _, o := range j.Results.Outputs {
		if o.Id == id {
			return o
		}
	}
	return nil
}

// OpenResult opens a result that is one file. The caller closes it.
func (s *Service) OpenResult(j *Job, o *command.Output) (*File, error) {
	if o.Collection {
		return nil, fmt.Errorf("%w: the result %s is a collection, not a single file", command.ErrNotFound, o.Id)
	}
	if err := s.checkSent(j, o); err != nil {
		return nil, err
	}
	return s.openFile(j, o.FileName, o.Sha256, o.Size, o.ContentType)
}

// OpenResultFile opens a file of a collection, or the only file of a result, by its path. The caller closes it.
func (s *Service) OpenResultFile(ctx context.Context, j *Job, o *command.Output, path string) (*File, error) {
	switch {
	case o.Collection:
		return s.OpenMember(ctx, j, o, path)
	case path != o.FileName:
		return nil, fmt.Errorf("%w: the result has no such file", command.ErrNotFound)
	}
	return s.OpenResult(j, o)
}

// OpenInput opens the n-th (from 0) file given for an input; a folder as a tar file. The caller closes it.
func (s *Service) OpenInput(ctx context.Context, j *Job, name string, n int) (*File, error) {
	for _, in := range j.Spec.Inputs {
		if in.Name != name {
			continue
		}
		if n == 0 && in.Source == command.Input_URL {
			return nil, fmt.Errorf(
				"%w: the site downloads this input from %s; the server does not keep a copy", command.ErrNotFound, in.Url,
			)
		}
		if n == 0 && isHidden(in) {
			return nil, errHiddenInput
		}
		if n == 0 && !j.MayOpen(in) {
			return nil, errInputNotPublic
		}
		if n == 0 && in.Awaits() != "" {
			return nil, fmt.Errorf("%w: the job has not received this input, which was to come from %s",
				command.ErrNotFound, ReferenceOf(in))
		}
		if n == 0 && uws.Phase(j.Phase) != uws.Archived {
			if err := firstUnsent(s.UnsentIn(j, in)); err != nil {
				return nil, err
			}
		}
		if n == 0 && in.Folder != nil {
			return s.openFolder(ctx, j, in)
		}
		if n == 0 {
			return s.openFile(j, in.FileName, in.Sha256, in.Size, in.ContentType)
		}
		n--
	}
	return nil, fmt.Errorf("%w: no such input file", command.ErrNotFound)
}

var errDestroyed = errors.New("the files of this job were destroyed at the end of their retention")

func (s *Service) openFile(j *Job, name, sha256 string, size int64, contentType string) (*File, error) {
	if uws.Phase(j.Phase) == uws.Archived {
		return nil, fmt.Errorf("%w: %w", command.ErrNotFound, errDestroyed)
	}
	if j.opensNothing {
		return nil, fmt.Errorf("%w: this file is not public", command.ErrNotFound)
	}
	f, err := s.cfg.Files.Open(sha256)
	if err != nil {
		return nil, fmt.Errorf("open %s of job %s: %w", name, j.Id, err)
	}
	return &File{Reader: f, Name: name, ContentType: contentType, SHA256: sha256, Size: size}, nil
}
