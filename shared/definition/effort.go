package definition

import "regexp/syntax"

// Limits of the work for one definition, because authors upload them to the coordinators.
const (
	maxProblems     = 100
	maxPlaceholders = 10_000  // in the command, the variables and the templates together
	maxTemplates    = 4 << 20 // bytes of all templates together
	maxPattern      = 2000    // bytes of one pattern
	maxPatternSteps = 200_000 // instructions of all compiled patterns, counted again for each default value
	maxListedNames  = 50      // in a message
)

// effort is what the checks of a definition have used of these limits.
type effort struct{ placeholders, templates, patternSteps int }

// countPlaceholders reports whether the placeholders among the parts may still be checked.
func (l *lint) countPlaceholders(key string, parts []part) bool {
	for _, p := range parts {
		if p.kind != literal {
			l.placeholders++
		}
	}
	if l.placeholders > maxPlaceholders {
		l.add(key, "the definition has more than %d placeholders", maxPlaceholders)
	}
	return l.placeholders <= maxPlaceholders
}

// countPattern reports whether the pattern of a parameter may still be compiled.
func (l *lint) countPattern(key string, p *Parameter) bool {
	if len(p.Pattern) <= maxPattern && l.patternSteps <= maxPatternSteps {
		l.patternSteps += patternSteps(p.Pattern) * (1 + len(p.Default) + len(p.Options))
		if l.patternSteps <= maxPatternSteps {
			return true
		}
	}
	l.add(key, "is longer than %d bytes, or the patterns repeat too much; use max_length for long texts", maxPattern)
	return false
}

// patternSteps returns the size of a compiled pattern, or 0 if it is invalid.
func patternSteps(pattern string) int {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return 0
	}
	return len(program.Inst)
}
