package starter

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/markdown"
	"consort/shared/notebook"
)

//go:embed run_notebook.py
var runner []byte

const runnerName = "run_notebook.py"

// FromNotebook makes a definition from the notebook at a path in a folder.
func FromNotebook(name string, folder fs.FS, file string) (*Converted, error) {
	data, err := fs.ReadFile(folder, file)
	if err != nil {
		return nil, err
	}
	n, err := notebook.Parse(data)
	if err != nil {
		return nil, err
	}
	cell, err := parameterCell(n)
	if err != nil {
		return nil, err
	}

	if file == "executed.ipynb" { // the name of the result
		file = "source.ipynb"
	}
	c := newConverter(folder, "the cell of parameters", runnerName, runner)
	c.Files[file], c.Copied = data, []string{file}
	for _, cell := range n.Cells {
		if cell.Type == "code" {
			c.copyModules(string(cell.Source))
		}
	}

	all := readAssignments(string(cell.Source))
	for i, a := range all {
		if slices.ContainsFunc(all[i+1:], func(later assignment) bool { return later.name == a.name && a.name != "" }) {
			c.notef(a, "%s is set again further down in the cell, and the later value is used", a.name)
		} else {
			c.add(a)
		}
	}

	title, description := introduction(n, name)
	software := pythonOfSite + "   # with nbclient and ipykernel"
	return c.finish(heading{name, title, description}, software, notebookOutputs), nil
}

const notebookOutputs = `[[output]]
name = "notebook"
main = true
file = "executed.ipynb"

[[output]]
name = "files"
description = "What the notebook has written"
file = "*"
multiplicity = "*"
`

// parameterCell returns the cell that run_notebook.py finds.
func parameterCell(n *notebook.Notebook) (*notebook.Cell, error) {
	if language := n.Language(); language != "python" {
		return nil, fmt.Errorf("the language of the notebook is %.40q; supported: python", language)
	}
	for _, matches := range []func(notebook.Cell) bool{
		func(c notebook.Cell) bool { return c.Type == "code" && slices.Contains(c.Metadata.Tags, "parameters") },
		func(c notebook.Cell) bool { return c.Type == "code" && cellTitle.MatchString(string(c.Source)) },
	} {
		if i := slices.IndexFunc(n.Cells, matches); i >= 0 {
			return &n.Cells[i], nil
		}
	}
	return nil, errors.New(`the notebook has no parameters cell; give a code cell the tag "parameters", or begin ` +
		`it with the line "# Parameters"`)
}

var firstHeading = lazyregexp.New(`^#+ +(.{1,200})(?:\n+((?s:[^#].*?))(?:\n\n|$)|\n|$)`)

// introduction returns the heading with which a notebook begins, and the paragraph after it.
func introduction(n *notebook.Notebook, name string) (title, description string) {
	if i := slices.IndexFunc(n.Cells, func(c notebook.Cell) bool { return c.Type == "markdown" }); i >= 0 {
		source := strings.TrimSpace(strings.ReplaceAll(string(n.Cells[i].Source), "\r\n", "\n"))
		if m := firstHeading.FindStringSubmatch(source); m != nil {
			return cmp.Or(markdown.Title("# "+m[1]), name), m[2]
		}
	}
	return name, ""
}

// add makes a parameter or an input of a statement.
func (c *converter) add(a assignment) {
	value, isLiteral := parseLiteral(a.value)
	switch {
	case a.name == "":
		c.notef(a, "%.40q is not an assignment to exactly one variable (such as x = 1), so it did not become a "+
			"parameter, and is left unchanged", a.value)
		return
	case !isLiteral:
		c.notef(a, "%s did not become a parameter, because its value is not a plain number, string or boolean, or "+
			"a list of them", a.name)
		return
	}

	name := c.fieldName(a)
	if name == "" {
		return
	}
	if name != a.name {
		c.rules = append(c.rules, name+"="+a.name)
	}
	if c.isFile(value.text()) {
		c.writeInput(a, name)
		c.writeExample(a, value.text())
		return
	}

	kind := a.typeOf(value)
	if kind == "" {
		kind = definition.String
		c.notef(a, "%s is None, so it became an optional string; change its type if it is a number", a.name)
	}
	if kind == definition.Double {
		c.rules = append(c.rules, name+":float")
	}
	c.writeParameter(a, name, kind)
	c.writeDefault(value)
}

func (c *converter) writeDefault(value literal) {
	switch {
	case value.kind == "":
		c.set("required", "false")
		return
	case value.isList && value.kind == definition.String:
		c.set("multiplicity", `"1..*"`)
	case value.isList:
		c.set("arraysize", `"*"`)
	}
	c.set("default", value.toml())
}
