package definition

// RaisesMemory reports whether a job that was killed for memory is tried again with more. chosen is the setting of the
// job; with nil, the definition decides.
func (d *Definition) RaisesMemory(chosen *bool) bool {
	if d.IsLeftToSlurm() || d.OwnSite().InPlace != nil { // it would get the same memory, or not start again
		return false
	}
	if chosen != nil {
		return *chosen
	}
	return d.Retry.MoreMemory != nil && *d.Retry.MoreMemory
}

func (l *lint) checkMoreMemory(d *Definition) {
	if d.RaisesMemory(nil) && d.Limits.Memory.Min >= d.Limits.Memory.Max {
		l.add("retry.more_memory", "has no effect, because the memory is fixed; give the memory a range in "+
			`[resources], such as memory = { default = "1 GiB", max = "16 GiB" }`)
	}
}
