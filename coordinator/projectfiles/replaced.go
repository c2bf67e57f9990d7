package projectfiles

import (
	"crypto/sha256"
	"encoding/hex"
	"io"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/script"
)

// markReplaced sets File.IsReplaced.
func markReplaced(v *state.View, j *state.Job, files []File) error {
	doubtful := map[string]*File{}
	for i, f := range files {
		if f.Access == script.MaybeRead && f.Job != "" {
			doubtful[f.Path] = &files[i]
		}
	}
	if len(doubtful) == 0 {
		return nil
	}

	return EachResult(v, j, func(_ string, written *command.File) error {
		f := doubtful[written.Path]
		if f == nil {
			return nil
		}
		maker, err := v.JobOrDeleted(f.Job)
		f.IsReplaced = maker.GetDefinition() == j.Definition
		if f.IsReplaced && written.Size > f.Size {
			f.longer = written.Sha256
		}
		return err
	})
}

// MayBeAppendedTo reports whether a replaced file is the beginning of the new one. It assumes so if the new file is
// longer, and has expired or is too large to compare quickly.
func (s *Service) MayBeAppendedTo(f *File) bool {
	const mostCompared = 16 << 20
	if f.longer == "" || f.Size > mostCompared {
		return f.longer != ""
	}
	now, err := s.files.Open(f.longer)
	if err != nil {
		return true
	}
	defer now.Close()

	sum := sha256.New()
	_, err = io.CopyN(sum, now, f.Size)
	return err != nil || hex.EncodeToString(sum.Sum(nil)) == f.SHA256
}
