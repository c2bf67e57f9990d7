package definitions

import (
	"consort/coordinator/auth"
	"consort/shared/ids"
	"consort/shared/sweep"
)

// Newer returns the version that has followed one, if p may run it, or "". After a draft, that can be another draft.
func (s *Service) Newer(p auth.Principal, name, version string) string {
	old, err := s.Get(name + "@" + version)
	if err != nil || ids.IsScript(name) { // its next version may be another command
		return ""
	}
	refs, newest := []string{name}, old.Record
	if old.Record.IsDraft() {
		refs = append(refs, name+"@"+ids.NewestDraft)
	}
	for _, ref := range refs {
		other, err := s.Find(p, ref)
		switch {
		case err != nil || other.Closed != "" || other.Record.Digest == newest.Digest:
		case old.Record.IsDraft() && other.Record.PublishedUs > newest.PublishedUs,
			!old.Record.IsDraft() && sweep.CompareNames(other.Record.Version, version) > 0:
			newest = other.Record
		}
	}
	if newest == old.Record {
		return ""
	}
	return newest.Version
}

// Changes returns a number that grows with each change of any definition.
func (s *Service) Changes() uint64 { return s.state.DefinitionsVersion() }
