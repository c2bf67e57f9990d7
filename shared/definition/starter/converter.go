package starter

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
)

// Converted is a definition that was made from a notebook or a script.
type Converted struct {
	Files      map[string][]byte // by their paths
	Copied     []string          // the published copies: the code first, then its modules and the examples of inputs
	Lists      []string          // the copied lists of packages, which are not published
	Notes      []string          // what the author must check
	HasExample bool
}

// converter collects the parts of a definition.
type converter struct {
	Converted
	folder fs.FS
	place  string          // what the lines in notes belong to
	runner string          // the script that starts the code
	tables strings.Builder // [[parameter]] and [[input]]
	taken  map[string]bool // names in lower case
	rules  []string        // the last arguments of the runner
}

func newConverter(folder fs.FS, place, runner string, source []byte) *converter {
	c := &converter{folder: folder, place: place, runner: runner, taken: map[string]bool{}}
	c.Files = map[string][]byte{runner: source}
	return c
}

type heading struct{ name, title, description string }

const pythonOfSite = `software = [{ name = "python", report = ["python3", "--version"] }]`

const template = `# All keys are described in docs/reference/definition-toml.md.
format = 2
name = %s
version = "1.0.0"   # raise it for each change that you publish
title = %s
description = %s
files = %s   # add the data that the code reads
%s
resources = { cores = 1, memory = "2 GiB" }
duration = { default = "1h", max = "24h" }
%s
[run]
script = %q
command = [
  "python3", "{script}",
%s]

%s`

// finish writes definition.toml. software and outputs are lines of it.
func (c *converter) finish(h heading, software, outputs string) *Converted {
	var command strings.Builder
	for _, word := range slices.Concat(c.Copied[:1], c.rules) {
		fmt.Fprintf(&command, "  %s,\n", quote(strings.ReplaceAll(word, "{", "{{")))
	}
	files := append([]string{c.runner}, c.Copied...)
	c.Files[definition.MainFile] = fmt.Appendf(nil, template, quote(h.name), quote(h.title), quote(h.description),
		quoteAll(files), software, &c.tables, c.runner, &command, outputs)

	published := map[string][]byte{}
	for _, file := range append(files, definition.MainFile) {
		published[file] = c.Files[file]
	}
	if _, err := definition.FromFiles(published); err != nil {
		c.Notes = append(c.Notes, "correct the definition: "+strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return &c.Converted
}

func (c *converter) notef(a assignment, format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf("line %d of %s: ", a.line, c.place)+fmt.Sprintf(format, args...))
}

func (c *converter) isFile(file string) bool {
	info, err := fs.Stat(c.folder, path.Clean(file))
	return err == nil && info.Mode().IsRegular()
}

// copyFile makes a file of the folder a file of the definition, if it can be one.
func (c *converter) copyFile(file string) bool {
	if slices.Contains(c.Copied, file) {
		return true
	}
	info, err := fs.Stat(c.folder, file)
	if err != nil || info.Size() > definition.MaxFileSize || file == definition.MainFile || file == c.runner {
		return false
	}
	data, err := fs.ReadFile(c.folder, file)
	if err == nil {
		c.Files[file], c.Copied = data, append(c.Copied, file)
	}
	return err == nil
}

func (c *converter) copyModules(source string) {
	for _, file := range OwnModules(c.folder, source) {
		if !c.copyFile(file) {
			c.Notes = append(c.Notes, "the module "+file+" was not copied, because it is too large or its "+
				"name is already in use")
		}
	}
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
		c.notef(a, "%s did not become a parameter, because parameter names may contain only ASCII letters, digits "+
			"and _", a.name)
		return ""
	}
	if c.taken[strings.ToLower(name)] = true; name != a.name {
		c.notef(a, "%s is called %s in the definition, because its name is reserved or differs from another name "+
			"only in case", a.name, name)
	}
	return name
}

// set adds a key to the last table.
func (c *converter) set(key, value string) { fmt.Fprintf(&c.tables, "%s = %s\n", key, value) }

func (c *converter) writeParameter(a assignment, name string, kind definition.Type) {
	fmt.Fprintf(&c.tables, "\n[[parameter]]\nname = %s\ntype = %q\n", quote(name), kind)
	c.writeDescription(a)
}

func (c *converter) writeInput(a assignment, name string) {
	fmt.Fprintf(&c.tables, "\n[[input]]\nname = %s\nfile = %s\n", quote(name), quote("input-"+name+"/"))
	c.writeDescription(a)
}

func (c *converter) writeDescription(a assignment) {
	if a.comment != "" {
		fmt.Fprintf(&c.tables, "description = %s\n", quote(a.comment))
	}
}

var configEndings = []string{".yaml", ".yml", ".json", ".toml", ".ini", ".cfg", ".conf", ".nml", ".par"}

// writeExample makes a file of the folder the example of the last input.
func (c *converter) writeExample(a assignment, file string) {
	if file = path.Clean(file); !c.copyFile(file) {
		c.notef(a, "%s became an input without an example, because %s is too large or cannot be read", a.name, file)
		return
	}
	c.notef(a, "%s became an input, and %s is published as its example; if the code writes that file, make it a "+
		"parameter instead", a.name, file)
	c.HasExample = true
	c.set("example", quote(file))
	_, isText := definition.EditedText(c.Files[file])
	if isText && slices.Contains(configEndings, strings.ToLower(path.Ext(file))) {
		c.set("edit", "true")
	}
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
