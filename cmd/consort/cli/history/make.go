package history

import (
	"path/filepath"
	"slices"
	"strings"
)

// IsMake reports whether the step is a single job that runs make.
func (s *Step) IsMake() bool {
	if s.Kind != Run || s.Sweep != "" || len(s.Words) == 0 {
		return false
	}
	return slices.Contains([]string{"make", "gmake"}, strings.TrimSuffix(filepath.Base(s.Words[0]), ".exe"))
}

// NoteChecked sets Inputs.Checked of a new step. make only looks at the times of most files, so no site reports them.
func (r *Record) NoteChecked(s *Step) {
	if !s.IsMake() {
		return
	}
	s.Inputs.Checked = map[string]Input{}

	key := s.Key()
	for _, earlier := range r.steps {
		if !earlier.IsMake() || earlier.Key() != key {
			continue
		}
		paths := r.Current(earlier)
		if paths == nil {
			continue
		}
		for path := range r.LoadInputs(earlier).Files {
			paths = append(paths, path)
		}
		for _, path := range paths {
			if f, isReceived := s.Inputs.Files[path]; isReceived {
				s.Inputs.Checked[path] = f
			}
		}
	}
}
