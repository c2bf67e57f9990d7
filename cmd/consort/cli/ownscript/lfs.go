package ownscript

import (
	"context"
	"os"
	"path"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/lazyregexp"
)

// The sizes that a pointer of Git LFS can have, also with the line endings of Windows.
const shortestPointer, longestPointer = 126, 145

var lfsPointer = lazyregexp.New(`^version https://git-lfs\.github\.com/spec/v1\r?\noid sha256:[0-9a-f]{64}\r?\nsize \d+\r?\n$`)

// warnOfPointers names the uploaded files whose content Git LFS has not fetched. People also leave out large files on
// purpose, so only a file that the command or its source names is urgent.
func (s *Script) warnOfPointers(context.Context) error {
	const text = "these files are only Git LFS pointers, so the job does not get their data; run \"git lfs pull\" first"
	mayBePointer := func(_ string, f selection.File) bool {
		return !f.Info.IsDir() && shortestPointer <= f.Info.Size() && f.Info.Size() <= longestPointer
	}
	for _, p := range s.files.Paths(mayBePointer) {
		content, err := os.ReadFile(s.local(p))
		switch {
		case err != nil || !lfsPointer.Match(content):
		case s.files.File(p).Reason.IsNamed() || s.isMentioned(p) || project.HasWord([]byte(s.Line()), path.Base(p)):
			s.notes.Add(news.Urgent("Warning: "+text), p)
		default:
			s.note("These files are only Git LFS pointers; if the job needs their data, run \"git lfs pull\" first", p)
		}
	}
	return nil
}
