package command

// Targets returns the dependencies of all conditions. a may be nil.
func (a *After) Targets() (all []*Dependency) {
	for _, c := range a.GetAll() {
		all = append(all, c.Any...)
	}
	return all
}
