package definition

// Limits of the work for one definition, because authors upload them to the coordinators.
const (
	maxProblems     = 100
	maxPlaceholders = 10_000  // in the command, the variables and the templates together
	maxTemplates    = 4 << 20 // bytes of all templates together
	maxPattern      = 2000    // bytes of one pattern
	maxPatternSteps = 200_000 // instructions of all compiled patterns, counted again for each default value
	maxClasses      = 3000    // PatternCost.Classes of all patterns of a new definition
	maxListedNames  = 50      // in a message
)

// effort is what the checks of a definition have used of these limits.
type effort struct{ placeholders, templates, patternSteps, patternClasses int }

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
	if l.patternClasses += CostOfPattern(p.Pattern).Classes; l.isNew && l.patternClasses > maxClasses {
		l.add(key, "the patterns have more than %d Unicode classes such as \\pL; with (?i), a wide character range "+
			"counts as 100 classes",
			maxClasses)
		return false
	}
	if len(p.Pattern) <= maxPattern && l.patternSteps <= maxPatternSteps {
		steps, _, _ := patternSize(p.Pattern)
		l.patternSteps += steps * (1 + len(p.Default) + len(p.Options))
		if l.patternSteps <= maxPatternSteps {
			return true
		}
	}
	l.add(key, "is longer than %d bytes, or the patterns have too many repetitions such as {1000}; to limit the "+
		"length of a text, use max_length instead", maxPattern)
	return false
}
