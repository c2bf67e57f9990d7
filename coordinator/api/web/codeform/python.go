package codeform

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/python"
)

// pythonReserved are the names that cannot be keyword arguments of a code: the keywords of Python, and the arguments of
// the client itself, which shared/python/src/consort/_code.py has.
var pythonReserved = strings.Fields(`False None True and as assert async await break class continue def del elif else
	except finally for from global if import in is lambda nonlocal not or pass raise return try while with yield
	name each rows params settings replace reuse allow_retracted columns keep pair parallel max_failures`)

var (
	pythonName = lazyregexp.New(`^[A-Za-z_]\w*$`)
	// pythonNumber matches only numbers that Python sends as they are written here.
	pythonNumber = lazyregexp.New(`^(0|-?[1-9]\d{0,6}(\.\d{0,6}[1-9])?|-?0\.0{0,3}[1-9](\d{0,6}[1-9])?)$`)
)

func (c *call) python() string {
	return c.pythonProgram("job = c[%s](\n%s)\njob.wait()\nprint(job.url)", c.pythonArguments())
}

// pythonSweep returns the program for a sweep. It names a table rows.csv.
func (c *call) pythonSweep(code *definition.Definition, s *submit) string {
	arguments := append([]string{"name=" + pythonQuote(s.Name)}, c.pythonArguments()...)
	var each []string
	for _, e := range s.Each {
		values := pythonList(e.Values, pythonLiteral)
		switch {
		case e.Text != "":
			values = pythonQuote(e.Text)
		case code.Input(e.Name) != nil && strings.HasPrefix(e.Values[0], "@"):
			values = "sorted(Path().glob(" + pythonQuote(namePattern(e.Values)) + "))"
		case len(values) > longestList:
			values = "VALUES"
		}
		each = append(each, pythonQuote(e.Name)+": "+values)
	}
	arguments = appendDictionary(arguments, "each", each)
	if s.Rows != nil {
		arguments = append(arguments, `rows=Table.read("rows.csv")`)
	}
	var columns []string
	for _, name := range slices.Sorted(maps.Keys(s.choice.Column)) {
		columns = append(columns, pythonQuote(name)+": "+pythonQuote(s.choice.Column[name]))
	}
	arguments = appendDictionary(arguments, "columns", columns)
	if len(s.choice.Keep) > 0 {
		arguments = append(arguments, "keep="+pythonList(s.choice.Keep, func(name string) string {
			return pythonQuote(strings.TrimSpace(name))
		}))
	}
	if s.Pair {
		arguments = append(arguments, "pair=True")
	}
	if s.Reuse {
		arguments = append(arguments, "reuse=True")
	}
	if s.Parallel != nil {
		arguments = append(arguments, fmt.Sprint("parallel=", *s.Parallel))
	}
	if s.MaxFailures != nil {
		arguments = append(arguments, fmt.Sprint("max_failures=", *s.MaxFailures))
	}
	if s.Replace {
		arguments = append(arguments, "replace=True")
	}
	return c.pythonProgram("sweep = c[%s].sweep(\n%s)\nprint(sweep.table())", arguments)
}

// pythonProgram returns a program whose last lines are format, with the name of the code and the arguments.
func (c *call) pythonProgram(format string, arguments []string) string {
	var b, lines strings.Builder
	for _, argument := range arguments {
		lines.WriteString("    " + argument + ",\n")
	}
	if wheel, err := python.Built(); err == nil { // its own route reports the error
		b.WriteString("# " + wheel.InstallCommand(c.server) + "\n")
	}
	for _, needs := range [][2]string{
		{"os.environ[", "import os"}, {"Path(", "from pathlib import Path"},
		{"Table.read(", "from astropy.table import Table"},
	} {
		if strings.Contains(lines.String(), needs[0]) {
			b.WriteString(needs[1] + "\n")
		}
	}
	fmt.Fprintf(&b, "import consort\n\nc = consort.connect(%s", pythonQuote(c.server))
	if !c.needsToken {
		b.WriteString(", login=False")
	}
	fmt.Fprintf(&b, ")\n"+format, pythonQuote(c.code), lines.String())
	return b.String()
}

func (c *call) pythonArguments() (arguments []string) {
	var params, settings []string
	for i, f := range c.fields {
		hasName := func(other callField) bool { return other.name == f.name }
		if slices.IndexFunc(c.fields, hasName) < i {
			continue
		}
		value := pythonValue(f)
		if all := slices.DeleteFunc(slices.Clone(c.fields), func(o callField) bool { return !hasName(o) }); len(all) > 1 {
			value = pythonList(all, pythonValue)
		}

		switch {
		case f.flag != "":
			settings = append(settings, pythonQuote(f.name)+": "+value)
		case slices.Contains(pythonReserved, f.name) || !pythonName.MatchString(f.name):
			params = append(params, pythonQuote(f.name)+": "+value)
		default:
			arguments = append(arguments, f.name+"="+value)
		}
	}
	return appendDictionary(appendDictionary(arguments, "params", params), "settings", settings)
}

func appendDictionary(arguments []string, name string, entries []string) []string {
	if len(entries) == 0 {
		return arguments
	}
	return append(arguments, name+"={"+strings.Join(entries, ", ")+"}")
}

func pythonList[T any](values []T, write func(T) string) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = write(v)
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

func pythonValue(f callField) string {
	switch {
	case f.secret:
		return "os.environ[" + pythonQuote(variable(f.name)) + "]"
	case f.isFile:
		return "Path(" + pythonQuote(f.value) + ")"
	case f.isInput:
		return pythonQuote(f.value)
	}
	return pythonLiteral(f.value)
}

// pythonLiteral returns a literal that the client sends as this text.
func pythonLiteral(text string) string {
	switch {
	case text == "true":
		return "True"
	case text == "false":
		return "False"
	case pythonNumber.MatchString(text):
		return text
	}
	return pythonQuote(text)
}

// pythonQuote returns a string literal. The escapes of Go mean the same in Python.
func pythonQuote(text string) string { return strconv.Quote(text) }
