package ownscript

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
)

// Editors and parallel steps of a pipeline remove files while a command reads or uploads them.

const ofVanished = ", because it was removed meanwhile, or cannot be read"

// LeaveOutVanished takes the files out of the script that do not exist any more, and reports whether there were any. It
// fails if the script needs one of them.
func (s *Script) LeaveOutVanished() (bool, error) {
	var vanished []string
	for p, f := range s.files {
		_, err := os.Stat(s.local(p))
		isGone := errors.Is(err, fs.ErrNotExist) && !f.isCreated
		if !isGone && !f.isUnread {
			continue
		}
		if f.isNamed || s.source[p] != nil {
			return false, fmt.Errorf("%s was removed before it was uploaded", p)
		}
		vanished = append(vanished, p)
	}
	if vanished == nil {
		return false, nil
	}

	for _, p := range vanished {
		delete(s.files, p)
		delete(s.extras, p)
	}
	s.listFolder()
	slices.Sort(vanished)
	s.Notef("%s: %s", notSent+ofVanished, project.Some(vanished))
	return true, nil
}

// LeaveOutChanged removes the extras that were written after they were read, and returns them.
func (s *Script) LeaveOutChanged() (changed []string, _ error) {
	s.leaveOut(func(p string) bool {
		hasChanged := s.files[p] != nil && s.files[p].SHA256 != "" && s.CheckUnchanged(filelist.List{{Path: p}}) != nil
		if hasChanged {
			changed = append(changed, p)
		}
		return hasChanged
	})
	if changed == nil {
		return nil, nil
	}
	slices.Sort(changed)
	return changed, s.describe()
}

// CheckUnchanged fails if one of these files was written after it was read.
func (s *Script) CheckUnchanged(files filelist.List) error {
	for _, e := range files {
		p := e.Path
		now, err := os.Stat(s.local(p))
		if err != nil {
			return err
		}
		if before := s.files[p].info; now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()) {
			return errChanged(p)
		}
	}
	return nil
}
