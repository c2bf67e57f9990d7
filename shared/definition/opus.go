package definition

// Opus has the names that an imported code had in OPUS. Package opus writes and uses it.
type Opus struct {
	Name string `toml:"name" json:"name"`
	// Fields has the old names of the parameters and inputs that were renamed, by their new names.
	Fields map[string]string `toml:"fields" json:"fields,omitempty"`
	// Results is the same for outputs.
	Results map[string]string `toml:"results" json:"results,omitempty"`
	// Checksum is that of the files as they were imported. It shows whether they were edited.
	Checksum string `toml:"checksum" json:"-"`
}

func (l *lint) checkOpus(d *Definition) {
	if d.Opus == nil {
		return
	}
	if d.Opus.Name == "" {
		l.add("opus.name", "must be set: the name of the code in OPUS")
	}
	l.checkLine("opus.name", d.Opus.Name)

	var outputs []string
	for _, o := range d.Outputs {
		outputs = append(outputs, o.Name)
	}
	l.checkOldNames("opus.fields", d.Opus.Fields, append(parameterNames(d), inputNames(d)...))
	l.checkOldNames("opus.results", d.Opus.Results, outputs)
}

// checkOldNames checks that old renames only declared names, and that an old name maps to only one of them.
func (l *lint) checkOldNames(key string, old map[string]string, declared []string) {
	isDeclared, isTaken := map[string]bool{}, map[string]bool{}
	for _, name := range declared {
		_, isRenamed := old[name]
		isDeclared[name], isTaken[name] = true, !isRenamed
	}
	for _, name := range sortedKeys(old) {
		switch {
		case !isDeclared[name]:
			l.add(key+"."+name, "is not declared; available: %s", joinNames(declared))
		case old[name] == "" || isTaken[old[name]]:
			l.add(key+"."+name, "must be a name that nothing else has")
		}
		l.checkLine(key+"."+name, old[name])
		isTaken[old[name]] = true
	}
}
