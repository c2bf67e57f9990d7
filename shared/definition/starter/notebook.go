package starter

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/markdown"
	"consort/shared/notebook"
)

//go:embed run_notebook.py
var runner []byte

const runnerName = "run_notebook.py"

// Converted is a definition that was made from a notebook.
type Converted struct {
	Files  map[string][]byte // by their paths
	Copied []string          // those of them that are copies: the notebook, and the examples of inputs
	Notes  []string          // what the author must check
}

// converter collects the parts of a definition.
type converter struct {
	Converted
	folder fs.FS
	tables strings.Builder // [[parameter]] and [[input]]
	taken  map[string]bool // names in lower case
	rules  []string        // the last arguments of run_notebook.py
}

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
	c := &converter{folder: folder, taken: map[string]bool{}}
	c.Files, c.Copied = map[string][]byte{file: data, runnerName: runner}, []string{file}
	all := readAssignments(string(cell.Source))
	for i, a := range all {
		if slices.ContainsFunc(all[i+1:], func(later assignment) bool { return later.name == a.name && a.name != "" }) {
			c.notef(a, "%s is set again below, and that value counts", a.name)
		} else {
			c.add(a)
		}
	}

	title, description := introduction(n, name)
	command := append([]string{"python3", "{script}", strings.ReplaceAll(file, "{", "{{")}, c.rules...)
	c.Files[definition.MainFile] = fmt.Appendf(nil, notebookTemplate, quote(name), quote(title), quote(description),
		quoteAll(append([]string{runnerName}, c.Copied...)), &c.tables, quoteAll(command))
	if _, err := definition.FromFiles(c.Files); err != nil {
		c.Notes = append(c.Notes, "correct the definition: "+strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return &c.Converted, nil
}

const notebookTemplate = `# All keys are described in docs/reference/definition-toml.md.
format = 2
name = %s
version = "1.0.0"   # raise it for each change that you publish
title = %s
description = %s
files = %s   # add the modules and data that the notebook reads
software = [{ name = "python", report = ["python3", "--version"] }]   # with nbclient and ipykernel
resources = { cores = 1, memory = "2 GiB" }
duration = { default = "1h", max = "24h" }
%s
[run]
script = "run_notebook.py"
command = %s

[[output]]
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
	return nil, errors.New(`the notebook has no cell of parameters; give a cell of code the tag "parameters", ` +
		`or begin it with the line "# Parameters"`)
}

var firstHeading = regexp.MustCompile(`^#+ +(.{1,200})(?:\n+((?s:[^#].*?))(?:\n\n|$)|\n|$)`)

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

func (c *converter) notef(a assignment, format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf("line %d of the cell of parameters: ", a.line)+fmt.Sprintf(format, args...))
}

// add makes a parameter or an input of a statement.
func (c *converter) add(a assignment) {
	value, isLiteral := parseLiteral(a.value)
	switch {
	case a.name == "":
		c.notef(a, "%.40q sets no single variable, so it stays as it is", a.value)
		return
	case !isLiteral:
		c.notef(a, "%s is no parameter, because its value is no plain number, text, boolean or list of them", a.name)
		return
	}

	name := c.fieldName(a)
	if name == "" {
		c.notef(a, "%s is no parameter, because only letters of ASCII, digits and _ can be in its name", a.name)
		return
	}
	if value.kind == definition.String && !value.isList && c.addInput(a, name, value.values[0]) {
		return
	}

	kind := a.typeOf(value)
	if kind == "" {
		kind = definition.String
		c.notef(a, "%s is None, so it became an optional text; change its type if it is a number", a.name)
	}
	if kind == definition.Double {
		c.rules = append(c.rules, name+":float")
	}
	fmt.Fprintf(&c.tables, "\n[[parameter]]\nname = %s\ntype = %q\n", quote(name), kind)
	c.writeDefault(value)
	c.writeDescription(a)
}

// fieldName returns a name that a definition allows for a variable, or "".
func (c *converter) fieldName(a assignment) string {
	name := a.name
	if definition.IsReservedField(name) {
		name = "my_" + name
	}
	for c.taken[strings.ToLower(name)] {
		name += "_"
	}
	if !ids.ValidField(name) {
		return ""
	}
	if c.taken[strings.ToLower(name)] = true; name != a.name {
		c.rules = append(c.rules, name+"="+a.name)
		c.notef(a, "users set %s as %s, because its name is reserved or differs from another only in case", a.name, name)
	}
	return name
}

func (c *converter) writeDefault(value literal) {
	values := slices.Clone(value.values)
	for i := range values {
		if value.kind == definition.String {
			values[i] = quote(values[i])
		}
	}
	switch {
	case value.kind == "":
		c.tables.WriteString("required = false\n")
	case !value.isList:
		fmt.Fprintf(&c.tables, "default = %s\n", values[0])
	case value.kind == definition.String:
		fmt.Fprintf(&c.tables, "multiplicity = \"1..*\"\ndefault = [%s]\n", strings.Join(values, ", "))
	default:
		fmt.Fprintf(&c.tables, "arraysize = \"*\"\ndefault = [%s]\n", strings.Join(values, ", "))
	}
}

func (c *converter) writeDescription(a assignment) {
	if a.comment != "" {
		fmt.Fprintf(&c.tables, "description = %s\n", quote(a.comment))
	}
}

var configEndings = []string{".yaml", ".yml", ".json", ".toml", ".ini", ".cfg", ".conf", ".nml", ".par"}

// addInput adds an input if a text is the path of a file next to the notebook. The file becomes its example.
func (c *converter) addInput(a assignment, name, text string) bool {
	file := path.Clean(text)
	info, err := fs.Stat(c.folder, file)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	fmt.Fprintf(&c.tables, "\n[[input]]\nname = %s\nfile = %s\n", quote(name), quote("input-"+name+"/"))
	c.writeDescription(a)

	var data []byte
	if info.Size() <= definition.MaxFileSize {
		data, err = fs.ReadFile(c.folder, file)
	}
	if data == nil || err != nil || file == definition.MainFile || file == runnerName {
		c.notef(a, "%s became an input without an example, because %s is too large or cannot be read", a.name, file)
		return true
	}
	c.notef(a, "%s became an input, and %s is published as its example; if the notebook writes that file, make it a "+
		"parameter", a.name, file)
	if c.Files[file] == nil {
		c.Files[file], c.Copied = data, append(c.Copied, file)
	}
	fmt.Fprintf(&c.tables, "example = %s\n", quote(file))
	if _, isText := definition.EditedText(data); isText && slices.Contains(configEndings, strings.ToLower(path.Ext(file))) {
		c.tables.WriteString("edit = true\n")
	}
	return true
}

// quote returns a string of TOML, which has the escapes of JSON.
func quote(text string) string {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // a string can always be encoded
	return strings.TrimSpace(b.String())
}

func quoteAll(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = quote(text)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
