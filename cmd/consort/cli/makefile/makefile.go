// Package makefile reads what makefiles say about their targets, without running make. Both branches of a condition
// count, and functions give nothing.
package makefile

import (
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// Set has the makefiles of a job, by the directory in which make has run. All paths have slashes.
type Set map[string]*makefile

type makefile struct {
	variables map[string]string
	rules     []makeRule
}

type makeRule struct{ targets, prerequisites []string }

// IsName reports whether a path is that of a makefile, or of a part that a makefile includes.
func IsName(file string) bool {
	name := strings.ToLower(path.Base(file))
	isPart := path.Ext(name) == ".mk" || strings.HasPrefix(name, "makefile.") || name == "make.inc"
	return isPart || isMain(file)
}

// IsMake reports whether a command runs make.
func IsMake(words []string) bool {
	return len(words) > 0 && slices.Contains([]string{"make", "gmake"}, strings.TrimSuffix(path.Base(words[0]), ".exe"))
}

var (
	buildTypes     = []string{".o", ".obj", ".lo", ".mod", ".smod", ".d", ".gch", ".pch", ".a", ".la"}
	dependencyList = lazyregexp.New(`(?i)^(make(file)?)?\.?dep(s|ends?|endencies)?(\.mk)?$`) // as in Makedepend
)

// IsBuildFile reports whether a name is that of a file which a compiler writes on the way to a program.
func IsBuildFile(file string) bool {
	return slices.Contains(buildTypes, path.Ext(file)) || dependencyList.MatchString(path.Base(file))
}

func isMain(file string) bool {
	name := strings.ToLower(path.Base(file))
	return name == "makefile" || name == "gnumakefile"
}

// Parse takes the texts of the makefiles that a job has read, by path. dir is the job's working directory.
func Parse(dir string, texts map[string]string) Set {
	included := ""
	mains := map[string]string{dir: ""}
	for _, file := range slices.Sorted(maps.Keys(texts)) {
		if isMain(file) {
			mains[path.Dir(file)] = texts[file]
		} else {
			included += texts[file] + "\n"
		}
	}

	all := Set{}
	for dir, text := range mains {
		m := parseMakefile(included + text)
		m.rules = append(m.rules, parseMakefile(withoutElse(included+text)).rules...)
		all[dir] = m
	}
	return all
}

// withoutElse keeps only the first branch of each condition. In the whole text, a variable has the value of the last one.
func withoutElse(text string) string {
	var kept strings.Builder
	var isInElse []bool // for each open condition
	for line := range strings.Lines(text) {
		switch word := conditionWord.FindString(strings.TrimLeft(line, " ")); {
		case strings.HasPrefix(word, "if"):
			isInElse = append(isInElse, false)
		case word == "else" && len(isInElse) > 0:
			isInElse[len(isInElse)-1] = true
		case word == "endif" && len(isInElse) > 0:
			isInElse = isInElse[:len(isInElse)-1]
		case !slices.Contains(isInElse, true):
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// Needs returns the direct and indirect prerequisites of some files. Those with a "%" count only if they are known,
// because their rule may not be the one that make has chosen.
func (all Set) Needs(targets []string, known map[string]bool) map[string]bool {
	needed := map[string]bool{}
	for dir, m := range all {
		maps.Copy(needed, m.needs(dir, slices.Clone(targets), known))
	}
	return needed
}

// Targets returns those arguments of make that are neither options nor variables.
func Targets(arguments []string) []string {
	return slices.DeleteFunc(slices.Clone(arguments), func(word string) bool {
		isNumber := strings.Trim(word, "0123456789") == ""
		return isNumber || strings.HasPrefix(word, "-") || strings.Contains(word, "=")
	})
}

// Goals returns the targets that make is asked for by some arguments in a directory. With options that choose another
// makefile, it returns none.
func (all Set) Goals(dir string, arguments []string) (goals []string) {
	if slices.ContainsFunc(arguments, choosesMakefile.MatchString) {
		return nil
	}
	for _, target := range Targets(arguments) {
		goals = append(goals, path.Join(dir, target))
	}
	if goals != nil || all[dir] == nil {
		return goals
	}

	for _, rule := range all[dir].rules {
		isSpecial := len(rule.targets) > 0 && (strings.HasPrefix(rule.targets[0], ".") || strings.Contains(rule.targets[0], "%"))
		if !isSpecial && len(rule.targets) > 0 {
			return []string{path.Join(dir, rule.targets[0])}
		}
	}
	return nil
}

// MayBeTarget reports whether a rule is for a file, or has targets that only a function of make can tell.
func (all Set) MayBeTarget(file string) bool {
	for dir, m := range all {
		for _, rule := range m.rules {
			if _, makes := rule.stemFor(dir, file); makes || len(rule.targets) == 0 {
				return true
			}
		}
	}
	return false
}

var (
	makeAssignment  = lazyregexp.New(`^\s*(?:export\s+|override\s+)?([\w.-]+)\s*(:*=|\?=|\+=)(.*)`)
	conditionWord   = lazyregexp.New(`^(ifn?eq|ifn?def|else|endif)\b`)
	choosesMakefile = lazyregexp.New(`^(-[a-zA-Z]*[Cf]|--(directory|file|makefile))`)
	makeReference   = lazyregexp.New(`\$([({][^(){}]*[)}]|\w)`)
)

func parseMakefile(text string) *makefile {
	m := &makefile{variables: map[string]string{}}
	isInRule := false
	for whole := range strings.Lines(strings.NewReplacer("\\\r\n", " ", "\\\n", " ").Replace(text)) {
		line, _, _ := strings.Cut(whole, "#")
		if strings.TrimSpace(line) == "" {
			continue
		}
		if strings.HasPrefix(line, "\t") && isInRule {
			continue
		}
		if match := makeAssignment.FindStringSubmatch(line); match != nil {
			m.assign(match[1], match[2], match[3])
			isInRule = false
			continue
		}

		head, _, _ := strings.Cut(line, ";")
		targets, prerequisites, isRule := strings.Cut(m.expand(head), ":")
		if !isRule {
			continue
		}

		isInRule = true
		if strings.Contains(prerequisites, "=") { // a variable for these targets
			continue
		}
		prerequisites = strings.NewReplacer(":", " ", "|", " ").Replace(prerequisites)
		m.rules = append(m.rules, makeRule{strings.Fields(targets), strings.Fields(prerequisites)})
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
			text = strings.Replace(text, reference, m.valueOf(strings.Trim(reference[1:], "(){}")), 1)
		}
	}
	return text
}

// valueOf takes NAME, or NAME:.c=.o.
func (m *makefile) valueOf(reference string) string {
	if strings.ContainsAny(strings.TrimSpace(reference), " \t") && !strings.Contains(strings.Fields(reference)[0], ":") {
		return "" // a function
	}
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

func (m *makefile) needs(dir string, files []string, known map[string]bool) map[string]bool {
	needed := map[string]bool{}
	for i := 0; i < len(files); i++ {
		for _, rule := range m.rules {
			stem, makes := rule.stemFor(dir, files[i])
			if !makes {
				continue
			}
			for _, name := range rule.prerequisites {
				isPattern := strings.Contains(name, "%")
				name = path.Join(dir, strings.Replace(name, "%", stem, 1))
				if !needed[name] && (!isPattern || known[name]) {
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
