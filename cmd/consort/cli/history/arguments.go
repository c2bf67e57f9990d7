package history

import (
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/config"
)

// Local returns the absolute path for a path or a pattern in the command.
func (s *Step) Local(typed string) string {
	typed = config.ExpandHome(typed)
	if filepath.IsAbs(typed) {
		return filepath.Clean(typed)
	}
	return filepath.Join(s.Dir, typed)
}

// Values returns the values of an option.
func (s *Step) Values(option string) (values []string) {
	for _, o := range s.Options {
		if o.Name == option {
			values = append(values, o.Value)
		}
	}
	return values
}

// Named returns all that can be a path or a pattern in the arguments and in --each.
func (s *Step) Named() map[string]bool {
	named := map[string]bool{}
	for _, word := range slices.Concat(s.Words, s.Values("each")) {
		named[s.Local(word)] = true
		for part := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune(`=,@"`, r) }) {
			named[s.Local(part)] = true
		}
	}
	return named
}

// KeepNew keeps the files new that have appeared since an earlier run, if this run cannot see them either: they are not
// uploaded, or the arguments list the files to read.
func (r *Record) KeepNew(s, previous *Step) {
	in, earlier := s.Inputs, r.LoadInputs(previous)
	in.Ignored = earlier.Ignored
	named := s.Named()
	isSearched := map[string]bool{}
	for path, f := range earlier.Files {
		if earlier.IsUsedData(f) && !f.IsOfRow && !named[path] {
			isSearched[Family(path)] = true
		}
	}

	for family, list := range earlier.Present {
		now := slices.Clone(r.Expand(in.Present[family]))
		if now == nil {
			continue
		}
		before := r.Expand(list)
		now = slices.DeleteFunc(now, func(name string) bool {
			if _, wasPresent := slices.BinarySearch(before, name); wasPresent {
				return false
			}
			path := filepath.Join(filepath.Dir(family), name)
			if _, isUploaded := in.Files[path]; !isUploaded {
				in.Unsent = append(in.Unsent, path)
				return true
			}
			return !isSearched[family]
		})
		in.Present[family] = List{Names: now}
	}
}
