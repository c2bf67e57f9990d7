package crate

import (
	"path"
	"strings"

	"consort/shared/lazyregexp"
)

// makefile has the variables and rules of a makefile. Both branches of a condition count, and functions give nothing.
type makefile struct {
	variables map[string]string
	rules     []makeRule
	built     set // the files that make is known to have written
}

type makeRule struct{ targets, prerequisites []string }

var (
	makeAssignment = lazyregexp.New(`^\s*(?:export\s+|override\s+)?([\w.-]+)\s*(:*=|\?=|\+=)(.*)`)
	makeReference  = lazyregexp.New(`\$[({][^(){}]*[)}]`)
)

func parseMakefile(text string) *makefile {
	m := &makefile{variables: map[string]string{}}
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", " ", "\\\n", " ").Replace(text)) {
		line, _, _ = strings.Cut(line, "#")
		if strings.HasPrefix(line, "\t") {
			continue
		}
		if match := makeAssignment.FindStringSubmatch(line); match != nil {
			m.assign(match[1], match[2], match[3])
			continue
		}

		line, _, _ = strings.Cut(line, ";")
		targets, prerequisites, isRule := strings.Cut(m.expand(line), ":")
		if isRule && !strings.Contains(prerequisites, "=") {
			prerequisites = strings.NewReplacer(":", " ", "|", " ").Replace(prerequisites)
			m.rules = append(m.rules, makeRule{strings.Fields(targets), strings.Fields(prerequisites)})
		}
	}
	return m
}

func (m *makefile) assign(name, operator, value string) {
	old, isSet := m.variables[name]
	switch {
	case operator == "?=" && isSet:
		return
	case operator == "+=":
		value = old + " " + value
	case operator[0] == ':':
		value = m.expand(value)
	}
	m.variables[name] = strings.TrimSpace(value)
}

func (m *makefile) expand(text string) string {
	const mostRounds, mostBytes = 10, 1 << 20 // a variable can refer to itself
	for round := 0; round < mostRounds && len(text) < mostBytes; round++ {
		for _, reference := range makeReference.FindAllString(text, -1) {
			text = strings.Replace(text, reference, m.valueOf(reference[2:len(reference)-1]), 1)
		}
	}
	return text
}

// valueOf takes NAME, or NAME:.c=.o.
func (m *makefile) valueOf(reference string) string {
	name, change, _ := strings.Cut(reference, ":")
	from, to, isChanged := strings.Cut(change, "=")
	if !isChanged {
		return m.variables[name]
	}
	if !strings.Contains(from, "%") {
		from = "%" + from
		to = "%" + to
	}

	words := strings.Fields(m.variables[name])
	for i, word := range words {
		if stem, matches := stemOf(from, word); matches {
			words[i] = strings.Replace(to, "%", stem, 1)
		}
	}
	return strings.Join(words, " ")
}

func stemOf(pattern, name string) (stem string, matches bool) {
	prefix, suffix, isPattern := strings.Cut(pattern, "%")
	if !isPattern {
		return "", path.Clean(pattern) == name
	}
	stem, hasPrefix := strings.CutPrefix(name, prefix)
	stem, hasSuffix := strings.CutSuffix(stem, suffix)
	return stem, hasPrefix && hasSuffix
}

// needs returns the direct and indirect prerequisites of some files, if make runs in dir. It leaves out those with a
// "%" that were not built, because their rule may not be the one that make has chosen.
func (m *makefile) needs(dir string, files []string) set {
	needed := set{}
	for i := 0; i < len(files); i++ {
		for _, rule := range m.rules {
			stem, makes := rule.stemFor(dir, files[i])
			if !makes {
				continue
			}
			for _, name := range rule.prerequisites {
				isPattern := strings.Contains(name, "%")
				name = path.Join(dir, strings.Replace(name, "%", stem, 1))
				if !needed[name] && (!isPattern || m.built[name]) {
					needed[name] = true
					files = append(files, name)
				}
			}
		}
	}
	return needed
}

func (r makeRule) stemFor(dir, file string) (stem string, makes bool) {
	for _, target := range r.targets {
		if stem, matches := stemOf(path.Join(dir, target), file); matches {
			return stem, true
		}
	}
	return "", false
}
