package attempts

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// Content opens a file that the attempt needs: an input, a file in one, or a file of its definition or checkpoint. Any
// other file is ErrNotFound, so that a site sees only what its leases name.
func (s *Service) Content(ctx context.Context, a Attempt, sha256 string) (*content.Reader, error) {
	files, err := s.filesOf(ctx, a)
	if err != nil {
		return nil, err
	}
	f, err := s.openNeeded(files, sha256)
	if missing, ok := errors.AsType[*MissingFile](err); ok {
		return nil, s.returnForMissingFile(ctx, a, missing)
	}
	return f, err
}

// Contents is Content for many files. It returns a function that writes the answer; see siteapi.ContentsRequest.
func (s *Service) Contents(ctx context.Context, a Attempt, r siteapi.ContentsRequest) (func(io.Writer) error, error) {
	if len(r.SHA256) > siteapi.MaxContents {
		return nil, fmt.Errorf("%w: at most %d files at once", command.ErrTooLarge, siteapi.MaxContents)
	}
	if slices.ContainsFunc(r.SHA256, func(sum string) bool { return !ids.ValidSHA256(sum) }) {
		return nil, fmt.Errorf("%w: a SHA-256 is malformed", command.ErrInvalid)
	}
	files, err := s.filesOf(ctx, a)
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		for _, sum := range r.SHA256 {
			if err := s.writeContent(w, files, sum); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func (s *Service) writeContent(w io.Writer, files *neededFiles, sha256 string) error {
	f, err := s.openNeeded(files, sha256)
	if err != nil {
		return binary.Write(w, binary.BigEndian, int64(-1))
	}
	defer f.Close()
	if err := binary.Write(w, binary.BigEndian, f.Size()); err != nil || f.Size() > siteapi.SmallContent {
		return err
	}
	_, err = io.CopyN(w, f, f.Size())
	return err
}

// neededFiles are the records that name the files of a job.
type neededFiles struct {
	job        string
	inputs     []*command.Input
	definition *state.Definition
	checkpoint func() ([]*command.File, error)
}

func (s *Service) filesOf(ctx context.Context, a Attempt) (*neededFiles, error) {
	j, _, err := s.openAttempt(ctx, a)
	if err != nil {
		return nil, err
	}
	files := &neededFiles{job: j.Id}
	files.checkpoint = sync.OnceValues(func() (saved []*command.File, err error) {
		err = s.viewLocal(func(v *state.View) (err error) {
			saved, err = savedContents(v, j)
			return err
		})
		return saved, err
	})
	return files, s.viewLocal(func(v *state.View) error {
		spec, err := v.Spec(j.Id)
		if err == nil {
			files.inputs = spec.Inputs
			files.definition, err = v.Definition(j.Definition, j.DefinitionVersion)
		}
		return err
	})
}

// openNeeded opens a file of a job. It fails with ErrNotFound if the job does not need it, or with a MissingFile.
func (s *Service) openNeeded(files *neededFiles, sha256 string) (*content.Reader, error) {
	file, err := files.describe(sha256)
	if d := files.definition; d.Lock != "" && errors.Is(err, command.ErrNotFound) {
		if pkg := s.packageOf(d, sha256); pkg != "" {
			file, err = definitionFile(d, &command.BundleFile{Path: pkg}), nil
		}
	}
	if errors.Is(err, command.ErrNotFound) && s.isInFolder(files.definition, sha256) {
		file, err = &MissingFile{
			Name: "a file of the script's folder", Why: "is missing or damaged on the coordinator; use consort run --resend",
		}, nil
	}
	var in *command.Input // that has the file as data
	if i := slices.IndexFunc(files.inputs, func(in *command.Input) bool {
		return in.Sha256 == sha256 && in.HasStayedFile()
	}); i >= 0 {
		in = files.inputs[i]
	}
	if errors.Is(err, command.ErrNotFound) {
		var listErr error
		if in, listErr = s.findInFolders(files.inputs, sha256); in != nil {
			file, err = &MissingFile{Name: "a file of " + inputName(in.Name, in.FileName)}, listErr
		}
	}
	if unsent, stayErr := s.refuseUnsent(files.job, in); stayErr != nil {
		return nil, stayErr
	} else if unsent != nil {
		return nil, unsent
	}
	var f *content.Reader
	if err == nil {
		f, err = s.cfg.Files.Open(sha256)
	}
	if file == nil || !content.IsUnreadable(err) {
		return f, err
	}
	file.Err = err
	return nil, file
}

func (s *Service) isInFolder(d *state.Definition, sha256 string) (found bool) {
	return len(d.Folder) > 0 && s.viewLocal(func(v *state.View) error {
		found = v.IsInFolder(d, sha256)
		return nil
	}) == nil && found
}

// packageOf returns the file name of a package of a version, or "".
func (s *Service) packageOf(record *state.Definition, sha256 string) string {
	all := s.packagesOf(record)
	if i := slices.IndexFunc(all, func(p packages.Package) bool { return p.SHA256 == sha256 }); i >= 0 {
		return all[i].File
	}
	return ""
}

// packagesOf returns none if the lock cannot be read, which is reported like any other file of the definition.
func (s *Service) packagesOf(record *state.Definition) []packages.Package {
	if record.PackagesOf == nil {
		return nil
	}
	d, err := s.cfg.Definitions.OfJob(record.Name, record.Version)
	if err != nil {
		return nil
	}
	return d.Lock.All()
}

// describe returns the error to report if a file is missing. It fails with ErrNotFound if no record names the file.
func (n *neededFiles) describe(sha256 string) (*MissingFile, error) {
	for _, in := range n.inputs {
		if in.Sha256 == sha256 {
			return &MissingFile{Name: inputName(in.Name, in.FileName)}, nil
		}
	}
	for _, f := range n.definition.Files {
		if f.Sha256 == sha256 {
			return definitionFile(n.definition, f), nil
		}
	}
	saved, err := n.checkpoint()
	if err != nil {
		return nil, err
	}
	for _, f := range saved {
		if f.Sha256 == sha256 && !f.IsFolder() {
			return &MissingFile{
				Name: fmt.Sprintf("file %.100s of the checkpoint", f.Path),
				Why:  "is missing or damaged on the coordinator; run the job again when the operator has restored it, or abort the job",
			}, nil
		}
	}
	return nil, fmt.Errorf("%w: the attempt does not need a file with this SHA-256, so the site may not download it", command.ErrNotFound)
}
