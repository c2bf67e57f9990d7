package ownscript

import (
	"context"
	"fmt"
	"os"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/lazyregexp"
)

// The sizes that a pointer of Git LFS can have, also with the line endings of Windows.
const shortestPointer, longestPointer = 126, 145

var lfsPointer = lazyregexp.New(`^version https://git-lfs\.github\.com/spec/v1\r?\noid sha256:[0-9a-f]{64}\r?\nsize \d+\r?\n$`)

// checkPointers refuses the files whose content Git LFS has not fetched.
func (s *Script) checkPointers(context.Context) error {
	mayBePointer := func(_ string, f selection.File) bool {
		return !f.Info.IsDir() && shortestPointer <= f.Info.Size() && f.Info.Size() <= longestPointer
	}
	pointers := slices.DeleteFunc(s.files.Paths(mayBePointer), func(p string) bool {
		content, err := os.ReadFile(s.local(p))
		return err != nil || !lfsPointer.Match(content)
	})
	if len(pointers) == 0 {
		return nil
	}
	return fmt.Errorf("these files are only Git LFS pointers: %s. Fetch their data with \"git lfs pull\". If the job does "+
		"not need them, leave them out with --without PATTERN", project.Some(pointers))
}
