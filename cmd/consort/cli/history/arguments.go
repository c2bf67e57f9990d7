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

var namesResults = lazyregexp.New(`^(?:[\w.-]+=@?|-[A-Za-z]|@)?(?:(?:consort|each):(j[0-9a-z]+)/|(sweep:[^/]+))`)

// ReferenceIn returns the JOB or sweep:NAME whose results an argument names, or "".
func ReferenceIn(argument string) string {
	if m := namesResults.FindStringSubmatch(argument); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// Means reports whether a JOB or sweep:NAME in the step's command stands for another step.
func (s *Step) Means(reference string, other *Step) bool {
	isNamed := strings.HasPrefix(other.ID, reference) || definition.SweepScheme+other.Sweep == reference
	return isNamed && other.Kind == Run && other.Federation == s.Federation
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
			if s.Means(name, other) {
				s.References[name] = other.Key()
			}
		}
	}

	key := s.Key()
	for _, earlier := range steps {
		if earlier.Key() == key {
			s.First = earlier.First
		}
	}
	s.noteCode()
}
