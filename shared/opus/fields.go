package opus

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// shellNames are variables that change what bash does, or whose values it evaluates. Users must not set them.
var shellNames = lazyregexp.New(`^((CD|PYTHON|MODULE)?PATH|IFS|HOME|TMPDIR|ENV|PS4|S?RANDOM|SECONDS|OPTIND|` +
	`HISTCMD|E?UID|PPID|SHELLOPTS|GLOBIGNORE|(BASH|LD_|LC_|CONSORT_|_opus_).*)$`)

// addFields adds parameters, inputs and outputs. In OPUS, an input or a result can also be a parameter.
func (m *importer) addFields() {
	parameters, used, generated := m.job.group(parametersGroup), m.job.group(usedGroup), m.job.group(generatedGroup)
	m.fields = newNames(m.usable(append(parameters.names(), used.names()...), func(name string) string {
		if used.group(name).Name != "" {
			return "input"
		}
		return "parameter"
	}), definition.IsReservedField)
	m.results = newNames(m.usable(generated.names(), func(string) string { return "result" }), definition.IsReservedOutput)

	for _, p := range parameters.Params {
		switch {
		case m.fields[p.Name] == "" || used.group(p.Name).Name != "":
		case p.XType == fileType:
			m.addInput(group{Name: p.Name, Params: []param{{Name: "url", Value: uploadURL}}}, p)
		case m.results[p.Name] != "":
			m.addFileName(p)
		default:
			m.addParameter(p, "")
		}
	}
	for _, g := range used.Groups {
		if m.fields[g.Name] != "" {
			m.addInput(g, parameters.param(g.Name))
		}
	}
	for _, g := range generated.Groups {
		if m.results[g.Name] != "" {
			m.addOutput(g)
		}
	}

	if len(m.ofKind("output")) == 0 { // a definition needs one
		t := newTable("output", "output")
		t.setText("file", "output")
		t.setText("multiplicity", "0..1")
		m.tables = append(m.tables, t)
	}
	m.ofKind("output")[0].set("main", "true")
}

// usable returns the names that a definition can have in some form, each once, and reports the others.
func (m *importer) usable(names []string, kindOf func(name string) string) (kept []string) {
	for i, name := range names {
		switch kind := kindOf(name); {
		case slices.Contains(names[:i], name):
		case name == "":
			m.changes.add("a %s without a name is left out", kind)
		case shellNames.MatchString(name):
			m.changes.add("%s %s is left out: a variable with this name would change how programs start", kind, name)
		default:
			if !isVariable(name) {
				m.changes.add("%s %.60q is not passed to the script as a variable, because bash does not allow "+
					"this name", kind, name)
			}
			kept = append(kept, name)
		}
	}
	return kept
}

func (m *importer) addTable(kind, old, name string) *table {
	t := newTable(kind, name)
	t.old = old
	m.tables = append(m.tables, t)
	if name != old {
		m.others.add("%s %.60s is renamed to %s, because its name is reserved or already in use; the script and "+
			"OPUS clients still use the old name", kind, old, name)
	}
	return t
}

// addInput adds an input. p is the parameter with the same name, or empty.
func (m *importer) addInput(g group, p param) {
	t := m.addTable("input", g.Name, m.fields[g.Name])
	t.setText("description", cmp.Or(g.Description, p.Description))
	t.setText("file", "./")
	t.set("writable", "true")
	t.set("required", "false")
	if n := strings.TrimSpace(g.param("multiplicity").Value); !slices.Contains([]string{"", "1", "0..1"}, n) {
		t.setText("multiplicity", "*")
	}
	if list := SplitList(g.param("content_type").Value); len(list) > 0 {
		t.set("content_type", "["+quoteAll(list)+"]")
	}

	usual, url := cmp.Or(g.param("default").Value, p.Value), strings.TrimSpace(g.param("url").Value)
	m.checkDefault(t, usual)
	isURL := func(text string) bool { return definition.ParseReference(text).Kind == definition.FromURL }
	t.args = []string{t.old + "=", "{input." + t.name + "}"}
	isList := m.InputPrefix == definition.PrefixID && t.values["multiplicity"] != "" && url != "" && len(SplitList(usual)) > 1
	if isList || m.InputPrefix != "" && url == uploadURL && !isURL(usual) {
		t.opusDefault = usual
	}
	if isList {
		usual = ""
	}
	if m.InputPrefix == definition.PrefixID && url == uploadURL && !isURL(usual) { // OPUS 1.0.1 runs no job without it
		t.set("required", "true")
	}
	switch {
	case url == uploadURL && !isURL(usual):
		if usual != "" { // only a name, which the variable has if no file is sent
			t.args = []string{t.old + "=" + literalText(usual), t.args[1]}
		}
		return
	case url == uploadURL:
	case isURL(url) && !strings.Contains(url, "$ID"):
		usual = url
	case isURL(url):
		t.set("from", allSources)
		t.setText("url", strings.ReplaceAll(url, "$ID", "{ID}"))
	default:
		if url != "" {
			m.changes.add("input %s: a site cannot download %.60q, so identifiers are passed to the script unchanged", t.name, url)
		}
		t.set("from", allSources)
		t.set("as_text", "true")
		t.args = slices.Insert(t.args, 1, t.old+"={param."+t.name+"}")
	}
	if usual != "" {
		t.set("default", quote(usual))
	}
}

// SplitList returns the ids or URLs in the text for an input with several files, as OPUS 1.0.1 reads it.
func SplitList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

const allSources = `["upload", "url", "job", "id"]`

func isPattern(file string) bool { return strings.ContainsAny(file, "*?[") }

func (m *importer) addOutput(g group) {
	t := m.addTable("output", g.Name, m.results[g.Name])
	many := false
	if i := slices.IndexFunc(m.tables, func(f *table) bool { return f != t && f.old == g.Name }); i >= 0 {
		field := m.tables[i]
		t.setText("name_from", field.name)
		many = field.values["multiplicity"] != "" || isPattern(field.values["default"]) && field.values["url"] == ""
	} else {
		many = m.setFile(t, strings.TrimSpace(g.param("default").Value))
	}
	if t.setText("multiplicity", "0..1"); many {
		t.setText("multiplicity", "*")
	}
	if declared := g.param("content_type").Value; declared != definition.AnyType { // otherwise the ending decides
		t.setText("content_type", declared)
	}
	t.setText("description", g.Description)
}

var (
	// The shell of OPUS replaces variables and alternatives in the file name of a result.
	expanded     = lazyregexp.New(`\$\{\w+\}|\$\w+`)
	alternatives = lazyregexp.New(`\{[^{}]*,[^{}]*\}`)
	stars        = lazyregexp.New(`\*+`)
)

// setFile gives an output its file and its variable. It reports whether several files can match.
func (m *importer) setFile(t *table, file string) (many bool) {
	value, last := "", 0
	for _, at := range expanded.FindAllStringIndex(file, -1) {
		value += literalText(file[last:at[0]]) + m.placeholderOf(file[at[0]:at[1]])
		last = at[1]
	}
	t.args = []string{t.old + "=" + value + literalText(file[last:])}

	pattern := path.Clean(stars.ReplaceAllString(alternatives.ReplaceAllString(cmp.Or(file, t.name), "*"), "*"))
	if alternatives.MatchString(file) || strings.Contains(expanded.ReplaceAllString(file, ""), "$") {
		m.changes.add("result %s contains the files that match %q, because Consort cannot expand the shell syntax "+
			"in %.60q; check that this pattern selects the right files", t.name, pattern, file)
	}
	if hasSeveral := len(strings.Fields(pattern)) > 1; last > 0 || hasSeveral {
		t.lateFiles = pattern
		t.setText("file", t.name+".result/*")
		return hasSeveral || isPattern(pattern)
	}
	isSame := func(other *table) bool { return other.values["file"] == quote(pattern) }
	if i := slices.IndexFunc(m.tables, isSame); i >= 0 && !isPattern(pattern) {
		m.changes.add("result %s will always be missing, because its file already belongs to the result %s", t.name, m.tables[i].name)
		pattern = t.name + ".missing"
	}
	t.setText("file", pattern)
	return isPattern(pattern)
}

// placeholderOf returns the placeholder for "$NAME" or "${NAME}". Other texts stay as they are.
func (m *importer) placeholderOf(text string) string {
	name := strings.Trim(text, "${}")
	for _, t := range m.tables {
		switch {
		case t.old != name:
		case t.kind == "parameter", t.values["as_text"] != "":
			return "{param." + t.name + "}"
		case t.kind == "input" && t.values["multiplicity"] == "":
			return "{input." + t.name + "}"
		}
	}
	for placeholder, variable := range jobVariables {
		if variable == name {
			return "{" + placeholder + "}"
		}
	}
	return literalText(text)
}
