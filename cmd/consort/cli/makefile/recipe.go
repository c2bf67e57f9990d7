package makefile

import (
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// setting is a line outside the rules. Without a variable, it can concern any target: a condition, or an export.
type setting struct{ variable, line string }

// recipe is a rule with its commands.
type recipe struct {
	makeRule
	text string
}

func (m *makefile) addSetting(variable, line string) {
	words := strings.Fields(line)
	switch {
	case strings.TrimPrefix(words[0], "-") == "include": // the included files have their own lines
		return
	case words[0] == "export":
		variable = ""
	}
	m.settings = append(m.settings, setting{variable, strings.Join(words, " ")})
}

func (r *recipe) add(line string) {
	if line = strings.TrimSpace(line); line != "" {
		r.text += line + "\n"
	}
}

var (
	suffixRule = lazyregexp.New(`^\.\w+(\.\w+)$`)
	variableIn = lazyregexp.New(`\$(?:[({](?:call\s+)?([\w.-]+)|(\w))`)
)

// mayBuild also takes ".c.o", and the targets that only a function can tell.
func (r *recipe) mayBuild(dir, file string) bool {
	_, makes := r.stemFor(dir, file)
	hasSuffix := func(target string) bool {
		match := suffixRule.FindStringSubmatch(target)
		return match != nil && match[1] == path.Ext(file)
	}
	return r.text != "" && (makes || len(r.targets) == 0 || slices.ContainsFunc(r.targets, hasSuffix))
}

// passesVariables reports whether the commands set variables for another make.
func (r *recipe) passesVariables() bool {
	return strings.Contains(r.text, "MAKE") && strings.Contains(r.text, "=")
}

// commands returns the text with the prerequisites that it refers to.
func (r *recipe) commands() string {
	first := r.prerequisites[:min(1, len(r.prerequisites))]
	return strings.NewReplacer("$<", strings.Join(first, ""), "$^", strings.Join(r.prerequisites, " ")).Replace(r.text)
}

// builtIn has the variables of make's own rules, by the extension of the target.
var builtIn = map[string]string{
	".o": "$(CC) $(CFLAGS) $(CXX) $(CXXFLAGS) $(FC) $(FFLAGS) $(CPPFLAGS)",
	"":   "$(CC) $(CFLAGS) $(CXX) $(CXXFLAGS) $(FC) $(FFLAGS) $(CPPFLAGS) $(LDFLAGS) $(LDLIBS)",
}

// Recipe returns all lines that decide how a file is built: its commands, and the variables that these use. So the
// text stays the same after a comment, another target or another prerequisite was added. It is empty for a by-product.
func (all Set) Recipe(file string) string {
	dirs := slices.Sorted(maps.Keys(all))
	var own, passed string
	var settings []setting
	for _, dir := range dirs {
		settings = append(settings, all[dir].settings...)
		for _, r := range all[dir].recipes {
			if r.mayBuild(dir, file) {
				own += r.commands()
			} else if r.passesVariables() {
				passed += r.text
			}
		}
	}
	if own == "" {
		own = builtIn[path.Ext(file)]
	}
	if own == "" {
		return ""
	}
	return own + passed + usedSettings(settings, own+passed)
}

// usedSettings returns the lines on which some commands depend, in their order.
func usedSettings(settings []setting, commands string) string {
	isUsed := map[string]bool{"": true}
	lines := ""
	for {
		for _, match := range variableIn.FindAllStringSubmatch(commands+lines, -1) {
			isUsed[match[1]+match[2]] = true
		}

		var more strings.Builder
		for _, s := range settings {
			if !isUsed[s.variable] {
				continue
			}
			more.WriteString(s.line + "\n")
			if name, isTested := testedVariable(s.line); isTested {
				more.WriteString("$(" + name + ")\n")
			}
		}
		if more.String() == lines {
			return lines
		}
		lines = more.String()
	}
}

func testedVariable(line string) (name string, isTested bool) {
	word, name, _ := strings.Cut(line, " ")
	return name, word == "ifdef" || word == "ifndef"
}
