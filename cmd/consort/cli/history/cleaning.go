package history

// WithoutCleaning returns the record without the removals of commands that have never written a file, such as "make
// clean". So these files look as if the user had deleted them. removed has their paths. The stored record stays as it is.
func (r *Record) WithoutCleaning() (kept *Record, removed map[string]bool) {
	hasWritten := map[string]bool{}
	for _, s := range r.steps {
		key := s.Key()
		for _, out := range s.Outputs {
			hasWritten[key] = hasWritten[key] || out.SHA256 != ""
		}
	}

	kept = New()
	kept.stateDir = r.stateDir
	removed = map[string]bool{}
	for _, s := range r.Steps() {
		if len(s.Outputs) == 0 || hasWritten[s.Key()] {
			kept.Add(s)
			continue
		}
		for path := range s.Outputs {
			removed[path] = removed[path] || r.last(path).Step == s
		}
	}
	return kept, removed
}
