package definition

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"

	"consort/shared/lazyregexp"
)

// PatternCost is what the parsing of a regular expression needs at most.
type PatternCost struct {
	Memory int // bytes
	// Classes is the time, as a number of Unicode classes such as \pL. The parser copies a table for each of them.
	Classes int
}

var (
	ignoresCase = lazyregexp.New(`\(\?[msU]*i`)
	wideRange   = lazyregexp.New(`-(\\x\{|[^\x00-\x{7ff}])`)
)

// CostOfPattern returns the cost of a regular expression without parsing it.
func CostOfPattern(text string) PatternCost {
	classes := strings.Count(text, `\p`) + strings.Count(text, `\P`)
	cost := PatternCost{Memory: 250*len(text) + classes*16<<10, Classes: classes}
	if ignoresCase.MatchString(text) { // the parser then visits each character of a range
		cost.Classes += 100 * len(wideRange.FindAllStringIndex(text, -1))
	}
	return cost
}

// patternSize returns the instructions of a compiled pattern, and about how many bytes it needs. Of a pattern with
// more than maxPatternSteps, it may count only some.
func patternSize(pattern string) (steps, bytes int, err error) {
	compiling.Lock()
	defer compiling.Unlock()
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, 0, err
	}
	if least := leastSteps(parsed); least > maxPatternSteps {
		return least, 0, nil
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return 0, 0, err
	}
	steps = len(program.Inst)
	bytes = CostOfPattern(pattern).Memory + 100*steps
	if steps < 1000 { // package regexp then gives each instruction a copy of its class
		for _, instruction := range program.Inst {
			bytes += 8 * len(instruction.Rune)
		}
	}
	return steps, bytes, nil
}

// leastSteps returns how many instructions an expression has at least.
func leastSteps(e *syntax.Regexp) (steps int) {
	for _, part := range e.Sub {
		steps += leastSteps(part)
	}
	switch e.Op {
	case syntax.OpLiteral:
		return len(e.Rune)
	case syntax.OpRepeat:
		return steps * max(e.Min, e.Max, -e.Max) // Max is -1 without a limit
	case syntax.OpCapture:
		return steps + 2
	case syntax.OpEmptyMatch, syntax.OpNoMatch:
		return 0
	}
	return max(steps, 1-len(e.Sub))
}

// maxCompiledBytes limits the compiled patterns that are kept. A single one can be larger.
const maxCompiledBytes = 32 << 20

// compiled has the patterns that were used last, because one request can have many values for each.
var compiled struct {
	sync.Mutex
	patterns map[string]*regexp.Regexp
	bytes    int
}

// compiling lets one pattern be compiled at a time, so that the memory for it does not grow with the requests.
var compiling sync.Mutex

// compileWhole compiles a pattern that must match the whole text.
func compileWhole(pattern string) (*regexp.Regexp, error) {
	compiled.Lock()
	re := compiled.patterns[pattern]
	compiled.Unlock()
	if re != nil {
		return re, nil
	}
	_, bytes, err := patternSize(pattern) // "a)(b" is invalid, but would be valid within parentheses
	if err != nil {
		return nil, err
	}
	compiling.Lock()
	defer compiling.Unlock()
	if re, err = regexp.Compile(`^(?:` + pattern + `)$`); err != nil {
		return nil, err
	}

	compiled.Lock()
	defer compiled.Unlock()
	if compiled.bytes += bytes; compiled.bytes > maxCompiledBytes || compiled.patterns == nil {
		compiled.patterns, compiled.bytes = map[string]*regexp.Regexp{}, bytes
	}
	compiled.patterns[pattern] = re
	return re, nil
}
