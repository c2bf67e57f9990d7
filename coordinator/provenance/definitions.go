package provenance

import (
	"errors"
	"fmt"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/prov"
	"consort/shared/study"
)

// findDefinitions appends to found the definitions that describe a node and that p may know: the definition itself, or
// all that name a person. Other nodes have none.
func (s *Service) findDefinitions(
	v *state.View, p auth.Principal, n node, found []*prov.Definition,
) ([]*prov.Definition, error) {
	if n.kind == definitionNode {
		name, version := splitDefinitionID(n.name)
		d, err := s.knownDefinition(v, p, name, version)
		if err != nil || d == nil {
			return found, err
		}
		return append(found, d), nil
	}
	if !isPerson(n) {
		return found, nil
	}

	all, err := v.Definitions()
	if err != nil {
		return nil, err
	}

	for _, newest := range all {
		versions, err := v.DefinitionVersions(newest.Name)
		if err != nil {
			return nil, err
		}
		for _, version := range versions {
			d, err := s.knownDefinition(v, p, version.Name, version.Version)
			if err != nil {
				return nil, err
			}
			if d != nil && namesPerson(d, n) {
				found = append(found, d)
			}
		}
	}
	return found, nil
}

// isPerson reports whether a node is a person named in definitions, and not a user.
func isPerson(n node) bool {
	prefix, _, _ := strings.Cut(n.name, ".")
	return n.kind == agentNode && (prefix == "person" || prefix == "orcid")
}

func namesPerson(d *prov.Definition, n node) bool {
	for _, p := range d.People {
		if prov.PersonID(p.Name, p.ORCID) == n.qname() {
			return true
		}
	}
	return false
}

// knownDefinition describes a version of a definition if p may use it, or may read a job that did. Otherwise it returns
// nil.
func (s *Service) knownDefinition(
	v *state.View, p auth.Principal, name, version string,
) (d *prov.Definition, err error) {
	known := s.cfg.Guard.MayReadVersion(p, name, version)
	if !known {
		known, err = s.hasReadableJob(v, p, node{definitionNode, prov.DefinitionID(name, version).Local})
	}
	if !known || err != nil {
		return nil, err
	}
	return s.readDefinition(name, version)
}

// readDefinition describes a version of a definition as the documents of its jobs do. It returns nil if there is
// none, or if the name is an alias.
func (s *Service) readDefinition(name, version string) (*prov.Definition, error) {
	entry, err := s.cfg.Definitions.Get(name + "@" + version)
	if errors.Is(err, definitions.ErrNotFound) || err == nil && entry.Record.Name != name {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read definition %s@%s: %w", name, version, err)
	}
	facts := prov.Job{Definition: newDefinitionFacts(study.ScriptWithoutKeys(entry.Definition), entry.Record.Digest)}
	addConfigFiles(&facts, entry.Record)
	return &facts.Definition, nil
}
