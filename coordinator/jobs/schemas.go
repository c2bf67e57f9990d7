package jobs

import (
	"context"
	"fmt"
	"sync"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/inputschema"
)

// checkSchema returns the mistakes in the files of an input, and a doubt for each file that it cannot check.
// uploadsByHash is Request.UploadsByHash.
func (s *Service) checkSchema(
	ctx context.Context, p auth.Principal, d *definition.Definition, declared *definition.Input, files []*command.Input,
	uploadsByHash bool,
) (problems, doubts []definition.Problem, err error) {
	if declared.Schema == "" {
		return nil, nil, nil
	}
	for _, f := range files {
		add := func(to *[]definition.Problem, why string) {
			if declared.Multiplicity.Many() {
				why = f.FileName + ", " + why
			}
			*to = append(*to, definition.Problem{Name: declared.Name, Why: why})
		}
		isUpload := f.Source == command.Input_UPLOAD && f.InputOf == ""
		switch {
		case f.IsAwaited(): // it is checked when it exists
			continue
		case f.Folder != nil && !declared.Multiplicity.Many():
			add(&problems, "is a folder, but must be a YAML or JSON file")
			continue
		case f.Folder != nil || f.Sha256 == "" || f.Stayed:
			add(&doubts, "is not checked against its schema: only single files on this server can be checked")
			continue
		case isUpload && uploadsByHash && !s.ownsInput(p, f):
			continue
		}

		mistakes, err := s.mistakesOf(ctx, d, declared, f.Sha256)
		switch {
		case content.IsUnreadable(err) && isUpload: // a form counts jobs before it sends their files
		case content.IsUnreadable(err):
			add(&doubts, "is not checked against its schema: the file is not on this server")
		case err != nil:
			return nil, nil, err
		}
		for _, m := range mistakes {
			add(&problems, m.Error())
		}
	}
	return problems, doubts, nil
}

// ownsInput reports whether p may read a file that it names by its hash. Mistakes would tell what is in the file.
func (s *Service) ownsInput(p auth.Principal, f *command.Input) (owns bool) {
	err := s.cfg.State.View(func(v *state.View) (err error) {
		owns, err = v.OwnsInput(p.Owner(), f.Size, f.Sha256)
		return err
	})
	return err == nil && owns && s.cfg.Guard.FindsOwnFiles(p)
}

// checkedFiles has the mistakes of the files that were checked last, because the rows of a sweep share files.
type checkedFiles struct {
	mu       sync.Mutex
	mistakes map[checkedFile][]inputschema.Mistake
}

type checkedFile struct {
	input  *definition.Input
	sha256 string
}

const maxCheckedFiles = 1000

func (s *Service) mistakesOf(
	ctx context.Context, d *definition.Definition, in *definition.Input, sha256 string,
) ([]inputschema.Mistake, error) {
	c, key := &s.checkedFiles, checkedFile{in, sha256}
	c.mu.Lock()
	mistakes, isKnown := c.mistakes[key]
	c.mu.Unlock()
	if isKnown {
		return mistakes, nil
	}

	file, err := s.cfg.Files.Open(sha256)
	if err != nil {
		return nil, fmt.Errorf("open input %s: %w", in.Name, err)
	}
	defer file.Close()
	schema, err := s.cfg.Definitions.Schema(ctx, d, in)
	if err != nil {
		return nil, err
	}
	if mistakes, err = schema.CheckFrom(ctx, file); err != nil {
		return nil, fmt.Errorf("read input %s: %w", in.Name, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mistakes == nil || len(c.mistakes) == maxCheckedFiles {
		c.mistakes = map[checkedFile][]inputschema.Mistake{}
	}
	c.mistakes[key] = mistakes
	return mistakes, nil
}
