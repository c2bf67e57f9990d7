package history

import (
	"maps"
	"slices"
	"strings"

	"consort/cmd/consort/cli/makefile"
)

// WithoutCleaning returns the record without the removals of "make clean", and of commands that have never written a file.
// So these files look as if the user had deleted them. removed has their paths. The stored record stays as it is.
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
		if len(s.Outputs) == 0 || hasWritten[s.Key()] && !s.isMakeClean() {
			kept.Add(s)
			continue
		}

		written := maps.Clone(s.Outputs) // some makefiles also reset a file
		for path, out := range s.Outputs {
			if out.SHA256 == "" {
				removed[path] = removed[path] || r.last(path).Step == s
				delete(written, path)
			}
		}
		if len(written) > 0 {
			kept.add(s, written)
		}
	}
	return kept, removed
}

func (s *Step) isMakeClean() bool {
	if !s.IsMake() {
		return false
	}
	targets := makefile.Targets(s.Words[1:])
	builds := func(target string) bool { return !strings.HasSuffix(target, "clean") }
	return len(targets) > 0 && !slices.ContainsFunc(targets, builds)
}
