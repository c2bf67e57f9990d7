package history

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"slices"

	"consort/shared/delivery"
	"consort/shared/script"
)

// Origin returns the delivery from which a step has got an input, or the zero value. path has no links. It differs from
// the path of the delivery if the user has copied or moved the file. If the user has edited it, the contents differ.
func (r *Record) Origin(reader *Step, path string, in Input) (origin Product) {
	if in.Job == "" {
		for _, made := range slices.Backward(r.writes[path]) {
			if made.Delivered >= reader.Started.UnixNano() || made.Step == reader {
				continue
			}
			if made.SHA256 == "" {
				break
			}
			return *made
		}
		return Product{}
	}

	for _, made := range r.byJob[jobContent{in.Job, in.SHA256}] {
		isNewer := origin.Step == nil || made.Step.Started.After(origin.Step.Started) // the steps of a sweep share jobs
		isBetter := made.Path == path && origin.Path != path || isNewer && (made.Path == path || origin.Path != path)
		if isBetter && made.Step != reader {
			origin = *made
		}
	}
	return origin
}

// noteUpdates sets Input.IsUpdated. A site cannot tell appending from overwriting, but the delivered file can.
func (s *Step) noteUpdates() {
	for path, f := range s.Inputs.Files {
		out := s.Outputs[delivery.WithoutLinks(path)]
		switch {
		case out.SHA256 == "":
			continue
		case f.Access == script.Read:
			f.IsUpdated = true
		case f.Size > 0 && out.Size > f.Size:
			f.IsUpdated = beginsWith(path, f.Content)
		}
		s.Inputs.Files[path] = f
	}
}

// DisownRestored takes those files out of a finished step's outputs that are the user's own inputs, and that the job has
// only written back. A scan does that if it edits a parameter file and then restores it.
func (s *Step) DisownRestored() {
	for path, f := range s.Inputs.Files {
		isOwn := f.Job == "" && f.Size > 0
		if isOwn && f.Access == script.Read && s.Outputs[path].SHA256 == f.SHA256 {
			delete(s.Outputs, path)
		}
	}
}

func beginsWith(path string, start Content) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()

	hash := sha256.New()
	_, err = io.CopyN(hash, f, start.Size)
	return err == nil && hex.EncodeToString(hash.Sum(nil)) == start.SHA256
}
