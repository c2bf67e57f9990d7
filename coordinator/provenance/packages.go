package provenance

import (
	"errors"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/packages"
	"consort/shared/prov"
)

// A site reports only the id of an environment, as one software. Its packages are read from the lock. So a job with
// hundreds of packages costs the log and the index no more than any other.

// EnvironmentOf returns the packages with which an attempt ran, or nil. Both arguments may be nil.
func EnvironmentOf(lock *packages.Lock, a *state.Attempt) *packages.Environment {
	for _, s := range a.GetFacts().GetSoftware() {
		if s.Name == packages.AsSoftware {
			return lock.WithID(s.Version)
		}
	}
	return nil
}

// describeSoftware describes a software that a site has reported.
func describeSoftware(lock *packages.Lock, s *command.Software) prov.Dependency {
	d := prov.Dependency{Name: s.Name, Version: s.Version}
	for _, p := range lock.WithID(s.Version).ByName() {
		if p.IsForBuild() {
			continue
		}
		d.Comment = packages.Unverified
		d.Packages = append(d.Packages, prov.Package{
			Name: p.Name, Version: p.Version, Build: p.Build, Channel: p.Channel, SHA256: p.SHA256,
		})
	}
	return d
}

// softwareWith returns name and version of all software that is or contains name@version.
func (s *Service) softwareWith(v *state.View, software string) ([][]string, error) {
	name, version, _ := strings.Cut(software, "@")
	found, seen := [][]string{{name, version}}, map[string]bool{"": true}
	versions, err := v.AllDefinitionVersions()
	scripts, scriptErr := v.ScriptsByLock()
	for _, record := range append(versions, scripts...) {
		if seen[record.Lock] {
			continue
		}
		seen[record.Lock] = true
		published, err := s.cfg.Definitions.Get(record.Ref())
		if errors.Is(err, definitions.ErrNotFound) { // a draft that was deleted meanwhile
			continue
		} else if err != nil {
			return nil, err
		}
		for _, e := range published.Definition.Lock.Environments {
			if slices.ContainsFunc(e.Packages, func(p packages.Package) bool { return p.Version == version && p.Is(name) }) {
				found = append(found, []string{packages.AsSoftware, e.ID})
			}
		}
	}
	return found, errors.Join(err, scriptErr)
}
