package history

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"

	"consort/shared/delivery"
	"consort/shared/script"
)

// Origin returns the run that has made the bytes of an input, or nil. The user's copy of an output has no origin, and
// neither has a file that the reader has probably only overwritten or cleared away.
func (r *Record) Origin(reader *Step, path string, in Input) *Step {
	if in.Writers == nil {
		return nil
	}
	path = delivery.WithoutLinks(path)
	out, isRewritten := reader.Outputs[path]
	if out.SHA256 != "" && !reader.Inputs.MayHaveUpdated(in) {
		return nil
	}
	if last := r.last(path); !isRewritten && last.SHA256 == in.SHA256 { // a newer run can have confirmed the bytes
		return last.Step
	}

	var origin *Step
	for _, made := range r.byContent[in.SHA256] {
		isNewer := origin == nil || made.Step.Started.After(origin.Started) // the steps of a sweep share jobs
		if made.Job == in.Job && made.Path == path && isNewer {
			origin = made.Step
		}
	}

	isRemoved := isRewritten && out.SHA256 == "" // a site reports that as a read
	if isRemoved && origin != nil && origin.Main == reader.Main {
		return nil
	}
	return origin
}

// noteUpdates sets Input.IsUpdated. A site cannot tell appending from overwriting, but the delivered file can.
func (s *Step) noteUpdates() {
	for path, f := range s.Inputs.Files {
		if f.Writers == nil {
			continue
		}
		out := s.Outputs[delivery.WithoutLinks(path)]
		switch {
		case out.SHA256 == "":
		case f.Access == script.Read:
			f.IsUpdated = true
		case IsLog(path): // old lines belong there
		case f.Size > 0 && out.Size > f.Size:
			f.IsUpdated = beginsWith(path, f.Content)
		}
		s.Inputs.Files[path] = f
	}
}

// DisownRestored takes those files out of a finished step's outputs that are the user's own inputs, and that the job has
// only written back. A scan does that if it edits a parameter file and then restores it.
func (r *Record) DisownRestored(s *Step) {
	for path, f := range s.Inputs.Files {
		if f.Job != "" || f.Size == 0 || s.Outputs[path].SHA256 != f.SHA256 {
			continue
		}
		if f.Access == script.Read || !s.Inputs.IsBlind() && r.wasReadAsOwn(path) {
			delete(s.Outputs, path)
			f.Access = script.Read
			s.Inputs.Files[path] = f
		}
	}
}

// wasReadAsOwn reports whether a run has certainly read a file that no job had produced, and has left it alone.
func (r *Record) wasReadAsOwn(path string) bool {
	for _, s := range r.steps {
		if _, isWritten := s.Outputs[path]; isWritten || !s.IsDelivered {
			continue
		}
		if f := r.LoadInputs(s).Files[path]; f.Access == script.Read && f.Job == "" {
			return true
		}
	}
	return false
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

// IsLog reports whether a file has the name of a log.
func IsLog(path string) bool { return filepath.Ext(path) == ".log" || filepath.Base(path) == "log" }
