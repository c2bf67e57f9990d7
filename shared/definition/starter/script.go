package starter

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/packages/wanted"
	"consort/shared/usertext"
)

//go:embed run_script.py
var scriptRunner []byte

const scriptOutputs = `[[output]]
name = "files"
main = true
description = "What the script has written"
file = "*"
multiplicity = "*"

[[output]]
name = "values"
description = "Numbers for the table of a sweep"
file = "values.json"
multiplicity = "0..1"
values = true
`

// scriptConverter makes a definition from the calls of argparse.
type scriptConverter struct {
	*converter
	*program
	description string
	parsers     int
	subcommands map[string]bool // variables with a parser of a subcommand, or a group in it
	exclusive   map[string]bool // variables with a mutually exclusive group
	added       map[string]bool // options, and names of positional arguments
	needsWords  bool            // the script takes arguments that were not converted
}

var pythonLine = lazyregexp.New(`^#!.*\b(python|uv)`)

// From makes a definition from a Python script or a notebook in a folder.
func From(name string, folder fs.FS, file string) (*Converted, error) {
	data, err := fs.ReadFile(folder, file)
	switch ending := strings.ToLower(path.Ext(file)); {
	case err != nil:
		return nil, err
	case ending == ".py" || pythonLine.Match(data):
		return fromScript(name, folder, file, data)
	case ending == ".ipynb" || strings.HasPrefix(strings.TrimSpace(usertext.Decode(data)), "{"):
		return FromNotebook(name, folder, file)
	}
	return nil, errors.New("this is not a Jupyter notebook (.ipynb) or a Python script (.py)")
}

func fromScript(name string, folder fs.FS, file string, data []byte) (*Converted, error) {
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errors.New("this file has an encoding that Python cannot read; save the script as UTF-8")
	}
	runner, source := "run_script.py", usertext.Decode(data)
	if file == runner {
		runner = "start_script.py"
	}
	c := &scriptConverter{
		converter:   newConverter(folder, file, runner, scriptRunner),
		program:     readProgram(source),
		subcommands: map[string]bool{},
		exclusive:   map[string]bool{},
		added:       map[string]bool{},
	}
	c.Files[file], c.Copied = data, []string{file}
	c.description, _ = parseText(c.constants["__doc__"])
	c.copyModules(source)
	for _, call := range c.calls {
		c.convert(call)
	}
	c.addWords()
	c.noteNamedFiles()
	return c.finish(c.heading(name), c.packages(file), scriptOutputs), nil
}

func (c *scriptConverter) convert(call call) {
	if call.target != "" {
		c.subcommands[call.target] = call.function == "add_parser" || c.subcommands[call.receiver]
		c.exclusive[call.target] = call.function == "add_mutually_exclusive_group"
	}
	switch call.function {
	case "add_argument":
		c.addArgument(call)
	case "add_subparsers":
		c.skip(call.assignment, "subcommands and their arguments are not converted")
	case "parse_known_args":
		c.skip(call.assignment, "the script accepts additional arguments that it does not declare, and these are "+
			"not converted")
	case "add_mutually_exclusive_group":
		c.notef(call.assignment, "only the script checks that the arguments in this group are mutually exclusive; "+
			"Consort does not refuse a job that sets several of them")
	case "add_parser", "add_argument_group", "set_defaults":
	default:
		c.addParser(call)
	}
}

func (c *scriptConverter) addParser(call call) {
	c.description = cmp.Or(c.prose(call, "description"), c.description)
	if c.parsers++; c.parsers > 1 || call.keywords["parents"] != "" {
		c.skip(call.assignment, "there are several parsers (argparse.ArgumentParser) in the script; check that "+
			"the definition has the arguments of the right one")
	}
	if call.target == "" {
		return
	}
	passesParser := regexp.MustCompile(`^[\w.= ]+\(\s*` + regexp.QuoteMeta(call.target) + `\s*[,)]`)
	for _, a := range c.statements {
		if passesParser.MatchString(a.value) && !strings.HasPrefix(a.value, "def ") {
			c.skip(a, "arguments that other modules add to the parser are not converted")
		}
	}
}

// prose returns a text for users, without the indentation that Markdown would show as code.
func (c *scriptConverter) prose(call call, key string) string {
	if call.keywords[key] != "" && call.literal(key).kind == "" && call.word(key) != "SUPPRESS" {
		c.notef(call.assignment, "the %s is computed when the script runs, and could not be copied; write it into "+
			"the definition by hand", key)
	}
	text := strings.NewReplacer("%%", "%", "%(prog)s", c.place,
		"%(default)s", cmp.Or(call.text("default"), call.keywords["default"], "None"),
		"%(choices)s", call.keywords["choices"], "%(type)s", call.keywords["type"]).Replace(call.text(key))
	return indentation.ReplaceAllString(strings.TrimSpace(text), "")
}

var indentation = lazyregexp.New(`(?m)^[ \t]+`)

func (c *scriptConverter) heading(name string) heading {
	description := strings.TrimSpace(c.description)
	first, rest, _ := strings.Cut(description, "\n\n")
	if title := strings.Join(strings.Fields(first), " "); title != "" && len(title) <= 100 {
		return heading{name, strings.TrimSuffix(title, "."), rest}
	}
	return heading{name, name, description}
}

func (c *scriptConverter) skip(a assignment, reason string) {
	c.needsWords = true
	c.notef(a, "%s", reason)
}

// addWords adds a parameter for the arguments that were not converted.
func (c *scriptConverter) addWords() {
	a := assignment{line: 1, name: "arguments", comment: "Further arguments of the script, one word in each value"}
	if c.parsers == 0 {
		c.skip(a, "the script does not create an argparse.ArgumentParser")
	} else if len(c.added) == 0 && !c.needsWords {
		c.skip(a, "no call of add_argument was found")
	}
	if c.needsWords {
		name := c.fieldName(a)
		c.writeParameter(a, name, definition.String)
		c.set("multiplicity", `"*"`)
		c.rules = append(c.rules, "words:"+name+":")
		c.Notes = append(c.Notes, fmt.Sprintf("users can pass any additional arguments: -p %s=WORD -p %[1]s=WORD", name))
	}
}

// packages returns the line that provides Python and its packages, and copies the lists that this line needs.
func (c *scriptConverter) packages(script string) string {
	from, list, err := wanted.OfScript(script, func(file string) ([]byte, error) {
		data, err := fs.ReadFile(c.folder, file)
		if _, isThere := c.Files[file]; err == nil && !isThere {
			c.Files[file], c.Lists = data, append(c.Lists, file)
		}
		return data, err
	})
	switch {
	case err != nil:
		c.Notes = append(c.Notes, strings.ReplaceAll(err.Error(), "\n", "; "))
	case slices.ContainsFunc(list.Pip, wanted.Requirement.IsLocal):
		c.Notes = append(c.Notes, from+" names local packages, which were not copied; check that their paths "+
			"work from the definition's directory")
		fallthrough
	case len(list.Conda)+len(list.Pip) > 0:
		return "packages.from = " + quote(from)
	}
	c.Notes = append(c.Notes, "no usable dependency list was found, so the script uses the site's Python; if it "+
		`needs packages, add a line such as packages.pip = ["numpy"]`)
	return pythonOfSite
}
