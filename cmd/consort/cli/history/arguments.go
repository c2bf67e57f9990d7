package history

import (
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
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

// Named returns all that can be a path or a pattern in the arguments and in --each, and the standard input.
func (s *Step) Named() map[string]bool {
	named := map[string]bool{}
	if s.Stdin != "" {
		named[filepath.Join(s.Dir, s.Stdin)] = true
	}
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
	in.Trusted = earlier.Trusted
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

var namesResults = lazyregexp.New(`^(?:[\w.-]+=@?|-[A-Za-z]|@)?(?:(?:consort|each):(j[0-9a-z]+)/|(sweep:[^/]+))`)

// ReferenceIn returns the JOB or sweep:NAME whose results an argument names, or "".
func ReferenceIn(argument string) string {
	if m := namesResults.FindStringSubmatch(argument); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// Relate connects a new step with the steps that its arguments name, and with the earlier runs of its command.
func (r *Record) Relate(s *Step, arguments []string) {
	steps := r.Steps()
	s.References = map[string]string{}
	for _, argument := range arguments {
		name := ReferenceIn(argument)
		if name == "" {
			continue
		}
		s.References[name] = ""
		for _, other := range steps {
			isNamed := strings.HasPrefix(other.ID, name) || definition.SweepScheme+other.Sweep == name
			if isNamed && other.Kind == Run && other.Federation == s.Federation {
				s.References[name] = other.Key()
			}
		}
	}

	key := s.Key()
	var previous *Step
	for _, earlier := range steps {
		if earlier.Key() != key {
			continue
		}
		s.First = earlier.First
		if earlier.IsDelivered && !earlier.HasFailed {
			previous = earlier
		}
	}
	if previous != nil {
		r.KeepNew(s, previous)
	}
	s.Inputs.NoteCode()
	r.NoteChecked(s)
}
