package starter

import (
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// call is a call of a function of argparse. Its arguments are Python code.
type call struct {
	assignment
	target, receiver, function string // target = receiver.function(…)
	positional                 []string
	keywords                   map[string]string
	isUnpacked                 bool // it has *list or **dictionary
	inLoop, inBranch           bool
}

// program is what the source of a script shows without running it.
type program struct {
	statements []assignment
	calls      []call
	constants  map[string]string // the code of global variables that are set once
}

var (
	argparseCall = lazyregexp.New(`(?:([\w.]+)\s*(?::[\w. ]+)?=\s*)?(?:([\w.]*)\.)?\b(\w*ArgumentParser|add_argument|` +
		`add_argument_group|add_mutually_exclusive_group|add_subparsers|add_parser|set_defaults|parse_known_args)\s*\(`)
	setsAlias   = lazyregexp.New(`^\s*(\w+)\s*=\s*([\w.]+\.add_argument)\s*$`)
	loopStart   = lazyregexp.New(`^(for|while)\b`)
	branchStart = lazyregexp.New(`^(if|elif|else|except|case)\b`)
	setsName    = lazyregexp.New(`^(\w+)\s*(?::[^=]+=|[-+*/|]*=|\[|\.(?:append|extend|insert|remove)\b)`)
)

func readProgram(source string) *program {
	p := &program{statements: readAssignments(source), constants: map[string]string{}}
	p.readConstants()

	var blocks []assignment        // the statement, and the statements that enclose it
	aliases := map[string]string{} // add = parser.add_argument
	for _, a := range p.statements {
		if m := setsAlias.FindStringSubmatch(a.code); m != nil {
			aliases[m[1]] = m[2]
		} else if name, _, _ := strings.Cut(a.value, "("); aliases[name] != "" {
			a.code = strings.Replace(a.code, name+"(", aliases[name]+"(", 1)
		}
		blocks = append(slices.DeleteFunc(blocks, func(b assignment) bool { return b.indent() >= a.indent() }), a)
		for _, at := range argparseCall.FindAllStringSubmatchIndex(withoutTexts(a.code), -1) {
			c := p.readCall(a, at)
			for _, b := range blocks {
				c.inLoop = c.inLoop || loopStart.MatchString(b.value)
				c.inBranch = c.inBranch || branchStart.MatchString(b.value) && !strings.Contains(b.value, "__main__")
			}
			p.calls = append(p.calls, c)
		}
	}
	return p
}

func (a assignment) indent() int { return len(a.code) - len(strings.TrimLeft(a.code, " \t")) }

func (p *program) readConstants() {
	seen := map[string]bool{}
	for i, a := range p.statements {
		if _, isText := parseText(a.code); i == 0 && isText {
			p.constants["__doc__"] = a.value
		}
		if m := setsName.FindStringSubmatch(strings.TrimSpace(a.code)); m != nil {
			delete(p.constants, m[1])
			if _, ok := parseLiteral(a.value); ok && !seen[m[1]] {
				p.constants[m[1]] = a.value
			}
			seen[m[1]] = true
		}
	}
}

// readCall reads a match of argparseCall.
func (p *program) readCall(a assignment, at []int) call {
	part := func(n int) string { return a.code[max(at[2*n], 0):max(at[2*n+1], 0)] }
	c := call{assignment: a, target: part(1), receiver: part(2), function: part(3), keywords: map[string]string{}}
	for _, code := range split(a.code[at[1]:], ",") {
		switch m := assignsName.FindStringSubmatch(code); {
		case code[0] == '*':
			c.isUnpacked = true
		case m != nil:
			c.keywords[m[1]] = p.resolve(strings.TrimSpace(m[3]))
		default:
			c.positional = append(c.positional, p.resolve(code))
		}
	}
	return c
}

// resolve replaces the name of a constant with its value, and None with "".
func (p *program) resolve(code string) string {
	if value, ok := p.constants[code]; ok {
		code = value
	}
	if code == "None" {
		return ""
	}
	return code
}

var wrappedText = lazyregexp.New(`(?s)^(?:\w+\.)?(?:Path|dedent|_)(\(.*\))$`)

// word returns the value of a keyword: a text without its quotes, or else the code without the name of its module.
func (c call) word(key string) string {
	if text := c.text(key); text != "" {
		return text
	}
	return c.keywords[key][strings.LastIndex(c.keywords[key], ".")+1:]
}

// literal returns the value of a keyword. Its kind is empty if it is missing or computed.
func (c call) literal(key string) literal {
	if l, ok := parseLiteral(wrappedText.ReplaceAllString(c.keywords[key], "$1")); ok {
		return l
	}
	return literal{}
}

func (c call) text(key string) string { return c.literal(key).text() }

// defaultOf returns the code of the default of an argument, which set_defaults can replace.
func (p *program) defaultOf(a argument) string {
	code, isOwn := a.keywords["default"]
	for _, c := range p.calls {
		value, sets := c.keywords[a.dest]
		switch {
		case c.function != "set_defaults":
		case c.isUnpacked, sets && (isOwn || c.inBranch || c.receiver != a.receiver):
			return "set_defaults()"
		case sets:
			code = value
		}
	}
	return code
}
