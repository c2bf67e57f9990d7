package history

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/makefile"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// IsMake reports whether the step is a single job that runs make.
func (s *Step) IsMake() bool {
	if s.Kind != Run || s.Sweep != "" || len(s.Words) == 0 {
		return false
	}
	return slices.Contains([]string{"make", "gmake"}, strings.TrimSuffix(filepath.Base(s.Words[0]), ".exe"))
}

func isAlwaysMake(word string) bool { return word == "-B" || word == "--always-make" }

// BuildsAll reports whether the step runs make -B.
func (s *Step) BuildsAll() bool { return s.IsMake() && slices.ContainsFunc(s.Words, isAlwaysMake) }

// readMakefile returns the text of a makefile that has some content, or "".
func readMakefile(path string, content Content) string {
	const mostBytes = 256 << 10
	if !makefile.IsName(filepath.ToSlash(path)) || content.Size > mostBytes {
		return ""
	}
	data, err := os.ReadFile(path)
	if err != nil || filelist.Hash(data) != content.SHA256 {
		return ""
	}
	return strings.ToValidUTF8(string(data), "?") // JSON would change other bytes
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

// NoteChecked sets Input.Makefile and Inputs.Checked of a new step. make only looks at the times of most files, so no
// site reports them.
func (r *Record) NoteChecked(s *Step) {
	if !s.IsMake() {
		return
	}
	for path, f := range s.Inputs.Files {
		f.Makefile = readMakefile(path, f.Content)
		s.Inputs.Files[path] = f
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
