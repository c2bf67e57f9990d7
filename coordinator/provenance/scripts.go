package provenance

import (
	"maps"
	"slices"

	"consort/shared/definition"
	"consort/shared/prov"
)

// describeScript adds the command of a script, and the files that it names. They are fixed by its version.
func describeScript(facts *prov.Definition, d *definition.Definition) {
	if d.CommandLine() == "" {
		return
	}
	facts.Parameters = append(facts.Parameters, describeParameter(&definition.Parameter{
		Name: prov.CommandLine, Type: definition.String, Multiplicity: definition.Multiplicity{Min: 1, Max: 1},
	}))
	for _, path := range slices.Sorted(maps.Keys(d.Script.Named)) {
		facts.Configs = append(facts.Configs, prov.ConfigDescription{Name: "./" + path, SHA256: d.Script.Named[path]})
	}
}

func (s *diffSide) addScript(d *definition.Definition) {
	if d.CommandLine() == "" {
		return
	}
	s.add(SectionParameter, prov.CommandLine, d.CommandLine())
	for path, sum := range d.Script.Named {
		s.add(SectionInput, "./"+path, sum)
	}
}

// addVariables compares the variables only if both jobs show theirs. Otherwise a hidden value would look like a missing one.
func addVariables(a, b *diffSide) {
	if a.variables == nil || b.variables == nil {
		return
	}
	for _, side := range []*diffSide{a, b} {
		for name, value := range side.variables {
			side.add(SectionVariable, name, value)
		}
	}
}
