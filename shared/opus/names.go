package opus

import (
	"cmp"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

var (
	notInName  = lazyregexp.New(`[^a-z0-9]+`)
	notInField = lazyregexp.New(`[^A-Za-z0-9_]`)
	isVariable = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`).MatchString
)

// DefinitionName returns a valid name of a definition for the name of a code in OPUS. Two codes can get the same.
func DefinitionName(oldName string) string {
	name := strings.Trim(notInName.ReplaceAllString(strings.ToLower(oldName), "-"), "-")
	if name == "" || name[0] < 'a' {
		name = "x-" + name
	}
	return strings.TrimRight(name[:min(len(name), ids.MaxName)], "-")
}

// newNames returns a valid name for each old one. Upper and lower case are the same in a definition. A name that can
// stay is never given to another.
func newNames(old []string, isReserved func(string) bool) map[string]string {
	names, taken := map[string]string{}, map[string]bool{}
	take := func(old, name string) bool {
		isFree := !isReserved(name) && !taken[strings.ToLower(name)]
		if isFree {
			names[old], taken[strings.ToLower(name)] = name, true
		}
		return isFree
	}
	for _, name := range old {
		if ids.ValidField(name) {
			take(name, name)
		}
	}
	for _, oldName := range old {
		if names[oldName] != "" {
			continue
		}
		const room = 56 // of 64 characters, so that some can be added
		name := notInField.ReplaceAllString(oldName, "_")
		if name = name[:min(len(name), room)]; !ids.ValidField(name) || isReserved(name+"_") {
			name = "x_" + name
		}
		for !take(oldName, name) {
			name += "_"
		}
	}
	return names
}

// OldField returns the name that a parameter or input had in OPUS.
func OldField(d *definition.Definition, name string) string {
	return cmp.Or(namesOf(d).Fields[name], name)
}

// OldResult returns the name that an output had in OPUS.
func OldResult(d *definition.Definition, name string) string {
	return cmp.Or(namesOf(d).Results[name], name)
}

// Field returns the parameter or input that had a name in OPUS. Upper and lower case differ.
func Field(d *definition.Definition, old string) (name string, ok bool) {
	for i := range d.Parameters {
		if name := d.Parameters[i].Name; OldField(d, name) == old {
			return name, true
		}
	}
	for i := range d.Inputs {
		if name := d.Inputs[i].Name; OldField(d, name) == old {
			return name, true
		}
	}
	return "", false
}

// Result returns the output that had a name in OPUS. Upper and lower case differ.
func Result(d *definition.Definition, old string) (name string, ok bool) {
	for i := range d.Outputs {
		if name := d.Outputs[i].Name; OldResult(d, name) == old {
			return name, true
		}
	}
	return "", false
}

func namesOf(d *definition.Definition) definition.Opus {
	if d.Opus == nil {
		return definition.Opus{Name: d.Name}
	}
	return *d.Opus
}
