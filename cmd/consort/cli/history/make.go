package history

import (
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// IsMake reports whether the step is a single job that runs make.
func (s *Step) IsMake() bool {
	if s.Kind != Run || s.Sweep != "" || len(s.Words) == 0 {
		return false
	}
	return slices.Contains([]string{"make", "gmake"}, strings.TrimSuffix(filepath.Base(s.Words[0]), ".exe"))
}

// neutralOption matches the options of make that have no influence on what a successful run builds.
var neutralOption = lazyregexp.New(`^(-[skw]*(j\d*)?|--(silent|quiet|keep-going|(no-)?print-directory|jobs(=\d+)?))$`)

// BuildKey is the same for the runs of make that build the same files, such as "make all" and "make -s -j4 all".
func (s *Step) BuildKey() string {
	plain := *s
	plain.Words = nil
	isAfterJobs := false
	for _, word := range s.Words {
		isNeutral := neutralOption.MatchString(word)
		isCount := isAfterJobs && strings.Trim(word, "0123456789") == ""
		if !isNeutral && !isCount {
			plain.Words = append(plain.Words, word)
		}
		isAfterJobs = isNeutral && (strings.HasSuffix(word, "j") || word == "--jobs")
	}
	return plain.Key()
}

// NoteChecked sets Inputs.Checked of a new step. make only looks at the times of most files, so no site reports them.
func (r *Record) NoteChecked(s *Step) {
	if !s.IsMake() {
		return
	}
	s.Inputs.Checked = map[string]Input{}

	key := s.Key()
	build := s.BuildKey()
	for _, earlier := range r.steps {
		if !earlier.IsMake() {
			continue
		}
		isContinued := earlier.Key() == key || earlier.HasFailed && earlier.BuildKey() == build
		if !isContinued {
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
