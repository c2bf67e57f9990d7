package reproduce

import (
	"bytes"
	"io"
	"slices"

	"consort/cmd/consort/cli/hashindex"
)

// IsCompiled reports whether a file is a program, a library or an object file.
func IsCompiled(f io.ReaderAt) bool {
	start := make([]byte, 64)
	n, _ := f.ReadAt(start, 0) // a file that cannot be read is none
	platform := hashindex.PlatformOf(start[:n])
	return platform != "" && platform != "Windows" || bytes.HasPrefix(start, []byte("!<arch>\n"))
}

// AcceptRebuilt gives compiled files the verdict Rebuilt, if nothing else differs, and all subjects were made anew and
// are the same. Such files contain the directory or the time of their build.
func (r *Run) AcceptRebuilt(subjects []SubjectVerdict) {
	isInDoubt := func(s SubjectVerdict) bool { return !s.Word.IsSame() || s.AuthorsCopy != "" }
	if slices.ContainsFunc(subjects, isInDoubt) || slices.ContainsFunc(r.Steps, (*Step).hasOtherDifferences) {
		return
	}

	for _, s := range r.Steps {
		if s.Word != Different {
			continue
		}
		for i, f := range s.Files {
			if f.Word == Different {
				s.Files[i] = f.with(Rebuilt, "")
			}
		}
		s.FileCounts[Rebuilt] = s.FileCounts[Different]
		delete(s.FileCounts, Different)
		s.Word = Rebuilt
		s.Rebuilt = s.Different
		s.Different = 0
		s.Circumstances = nil
	}
}

func (s *Step) hasOtherDifferences() bool {
	return len(s.Failures) > 0 || slices.ContainsFunc(s.Files, func(f FileVerdict) bool { return f.Word == Different && !f.isCompiled })
}
