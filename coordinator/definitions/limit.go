package definitions

import (
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// These checks refuse files before they are sent or stored. The state checks the limit again when a version is added.

// CheckFiles fails with command.ErrOverLimit if a version with these files would exceed the limit of p. It needs only
// their sizes and hashes.
func (s *Service) CheckFiles(p auth.Principal, name string, files []definition.File) error {
	var listed []*command.BundleFile
	for _, f := range files {
		listed = append(listed, &command.BundleFile{Sha256: f.SHA256, Size: f.Size})
	}
	return s.checkLimit(p, func(v *state.View, _ *state.Usage) (int64, error) {
		versions, err := v.DefinitionVersions(name)
		if isStored(definition.Digest(files), versions) {
			return 0, err // the upload may be a repeated one
		}
		return state.UncountedBytes(p.Owner(), listed, versions), err
	})
}

func isStored(digest string, versions []*state.Definition) bool {
	for _, d := range versions {
		if d.Digest == digest {
			return true
		}
	}
	return false
}

// CheckSize is CheckFiles if only the size of all files is known. Some of them may count already.
func (s *Service) CheckSize(p auth.Principal, bytes int64) error {
	return s.checkLimit(p, func(_ *state.View, u *state.Usage) (int64, error) { return bytes - u.DefinitionBytes, nil })
}

func (s *Service) checkLimit(p auth.Principal, newBytes func(*state.View, *state.Usage) (int64, error)) error {
	_, limit := s.state.Accounts().Limits(p.Owner())
	if limit == 0 {
		return nil
	}
	return s.state.View(func(v *state.View) error {
		used, err := v.Usage(p.Owner())
		if err != nil {
			return err
		}
		added, err := newBytes(v, used)
		if err != nil || added <= 0 || used.Bytes+added <= limit {
			return err
		}
		used.DefinitionBytes += added
		return fmt.Errorf("%w: %s", command.ErrOverLimit, used.OverLimitText(used.Bytes+added, limit))
	})
}
