package opus

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	typed "consort/shared/value"
	"consort/shared/xmltext"
)

// Limits of an import.
const (
	maxDocument = 1 << 20 // bytes
	maxFields   = 1000    // parameters, inputs or results
	maxRepairs  = 8       // rounds in which keys are left out; one can make another key invalid
)

// importer collects the tables of a definition.toml.
type importer struct {
	Report
	top    *table
	tables []*table
}

// Import converts a job description into the files of a definition. The report also names errors that remain in them.
func Import(r io.Reader) (map[string][]byte, Report, error) {
	var doc votable
	if err := xmltext.Unmarshal(r, maxDocument, &doc); err != nil {
		return nil, nil, fmt.Errorf("read the job description, which must be a VOTable: %w", err)
	}
	if len(doc.Resources) != 1 || doc.Resources[0].UType != descriptionType {
		return nil, nil, errors.New("this is no job description of OPUS: it needs one RESOURCE of utype " + descriptionType)
	}

	job, m := doc.Resources[0], new(importer)
	for _, g := range job.Groups {
		if len(g.Params)+len(g.Groups) > maxFields {
			return nil, nil, fmt.Errorf("the group %.60q has more than %d entries", g.Name, maxFields)
		}
	}
	m.addHead(job)
	m.addFields(job)
	for range maxRepairs {
		if !m.leaveOutInvalid() {
			break
		}
	}
	script := strings.ReplaceAll(job.param("script").Value, "\r\n", "\n")
	m.checkScript(script)

	files := map[string][]byte{definition.MainFile: m.source(), runnerFile: runner, scriptFile: []byte(script)}
	_, err := definition.FromFiles(files)
	for _, e := range config.List(err) {
		m.add("correct this by hand: %v", e)
	}
	return files, m.Report, nil
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

func (m *importer) addHead(job group) {
	name := strings.Trim(notInName.ReplaceAllString(strings.ToLower(job.Name), "-"), "-")
	t := newTable("", name)
	m.top = t
	if name != job.Name {
		m.add("name: %q became %q; the old name is an alias", job.Name, name)
		t.set("aliases", "["+quote(job.Name)+"]")
	}
	version := cmp.Or(job.param("version").Value, "1")
	if !ids.ValidVersion(version) {
		m.add("version: %q became 1, because a version has one to three numbers", version)
		version = "1"
	}

	t.setText("version", version)
	t.setText("title", job.Name)
	t.setText("description", job.Description)
	t.setText("type", job.param("type").Value)
	t.setText("subtype", job.param("subtype").Value)
	t.setText("doc", job.param("doculink").Value)
	t.set("files", "["+quoteAll([]string{runnerFile, scriptFile})+"]")
	if seconds := job.param("executionDuration").Value; seconds != "" {
		t.set("duration", "{ default = "+quote(seconds+"s")+" }")
	}
	if contact := cmp.Or(job.param("contact_name").Value, job.param("contact_email").Value); contact != "" {
		person := m.addTable("people", contact)
		person.setText("email", job.param("contact_email").Value)
		person.set("contact", "true")
	}
	m.reportUnknown("job", job, "version", "type", "subtype", "doculink", "executionDuration", "contact_name",
		"contact_email", "script", "InputParams", "Used", "Generated")
}

// reportUnknown reports the contents of a group that are not converted.
func (m *importer) reportUnknown(where string, g group, known ...string) {
	for _, p := range g.Params {
		if p.Value != "" && !slices.Contains(known, p.Name) {
			m.add("%s: %s = %.60q is left out: a definition has no such key", where, p.Name, p.Value)
		}
	}
	for _, inner := range g.Groups {
		if !slices.Contains(known, inner.Name) {
			m.add("%s: the group %q is left out", where, inner.Name)
		}
	}
	for _, other := range g.Others {
		m.add("%s: the element %s is left out", where, other.XMLName.Local)
	}
}

// shellNames are variables that change what bash does, or whose values it evaluates. Users must not set them.
var shellNames = regexp.MustCompile(
	`^(.*PATH|IFS|HOME|TMPDIR|ENV|PS4|S?RANDOM|SECONDS|OPTIND|HISTCMD|(BASH|LD_|LC_|CONSORT_).*)$`)

func (m *importer) addTable(kind, name string) *table {
	t := newTable(kind, name)
	if shellNames.MatchString(name) {
		m.add("%s %s is left out: a variable with this name would change how programs start", kind, name)
	} else {
		m.tables = append(m.tables, t)
	}
	return t
}

// addFields adds parameters, inputs and outputs. In OPUS, an input or a result can also be a parameter.
func (m *importer) addFields(job group) {
	parameters, used, generated := job.group("InputParams"), job.group("Used"), job.group("Generated")
	for _, p := range parameters.Params {
		switch {
		case used.group(p.Name).Name != "":
		case p.XType == fileType:
			m.addInput(group{Name: p.Name}, p)
		case generated.group(p.Name).Name != "":
			m.addParameter(p).setText("pattern", `[A-Za-z0-9_][A-Za-z0-9_.+-]*`)
		default:
			m.addParameter(p)
		}
	}
	for _, g := range used.Groups {
		m.addInput(g, parameters.param(g.Name))
	}
	for _, g := range generated.Groups {
		m.addOutput(g, parameters.param(g.Name).Name != "")
	}
}

// types are the datatypes of VOTable that have another name in a definition.
var types = map[string]string{"": "string", "char": "string", "short": "int", "unsignedByte": "int"}

func (m *importer) addParameter(p param) *table {
	t, kind := m.addTable("parameter", p.Name), cmp.Or(types[p.Datatype], p.Datatype)
	t.args = []string{p.Name + "={param." + p.Name + "}"}
	t.setText("type", kind)
	if kind != "string" {
		t.setText("arraysize", p.ArraySize)
	}
	if p.Value != "" {
		t.set("default", literal(kind, p.Value))
	}
	if p.Type == optional {
		t.set("required", "false")
	}

	limits := cmp.Or(p.Values, new(values))
	if limits.Min != nil {
		t.set("min", literal(kind, limits.Min.Text))
	}
	if limits.Max != nil {
		t.set("max", literal(kind, limits.Max.Text))
	}
	var options []string
	for _, o := range limits.Options {
		options = append(options, "{ value = "+literal(kind, strings.TrimSpace(o.Text))+" }")
	}
	if options != nil {
		t.set("options", "["+strings.Join(options, ", ")+"]")
	}

	t.setText("xtype", p.XType)
	t.setText("unit", p.Unit)
	t.setText("ucd", p.UCD)
	t.setText("utype", p.UType)
	t.setText("description", p.Description)
	return t
}

// literal returns a value of a type in TOML. A wrong value becomes a string, which is left out later.
func literal(kind, text string) string {
	if kind == "string" {
		return quote(text)
	}
	text = strings.TrimSpace(text)
	if b, err := typed.ParseBoolean(text); err == nil && kind == "boolean" {
		return strconv.FormatBool(b)
	}
	if n, err := typed.ParseWhole(text, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	n, err := typed.ParseNumber(text)
	switch {
	case err != nil || math.IsInf(n.Float(64), 0):
		return quote(text)
	case !strings.ContainsAny(n.String(), ".e"): // too long for an integer of TOML
		return n.String() + ".0"
	}
	return n.String()
}

// addInput adds an input. p is the parameter with the same name, or empty.
func (m *importer) addInput(g group, p param) {
	t := m.addTable("input", g.Name)
	t.args = []string{g.Name + "=", "{input." + g.Name + "}"}
	t.setText("description", cmp.Or(g.Description, p.Description))
	t.setText("multiplicity", g.param("multiplicity").Value)
	if list := strings.Fields(strings.ReplaceAll(g.param("content_type").Value, ",", " ")); len(list) > 0 {
		t.set("content_type", "["+quoteAll(list)+"]")
	}
	if p.Type == optional {
		t.set("required", "false")
	}

	switch given, url := cmp.Or(g.param("default").Value, p.Value), g.param("url").Value; {
	case definition.ParseReference(url).Kind == definition.FromURL && strings.Count(url, "$ID") == 1:
		t.set("from", `["upload", "url", "job", "id"]`)
		t.setText("url", strings.Replace(url, "$ID", "{ID}", 1))
		t.setText("default", given)
	case url != uploadURL && p.XType != fileType:
		m.add("input %s: users must give a file or its whole URL, not an identifier (url %q, default %q)", g.Name, url, given)
	case strings.ContainsAny(given, ":="):
		t.setText("default", given)
	default:
		t.setText("file", given)
	}
	m.reportUnknown("input "+g.Name, g, "multiplicity", "content_type", "default", "url")
}

func (m *importer) addOutput(g group, isParameter bool) {
	name, file := g.Name, cmp.Or(g.param("default").Value, g.Name)
	if definition.IsReservedOutput(name) {
		name = "out_" + name
		m.add("output %s became %s, because its name is reserved", g.Name, name)
	}
	t := m.addTable("output", name)
	if isParameter {
		t.setText("name_from", g.Name)
	} else {
		t.setText("file", file)
		t.args = []string{g.Name + "=" + strings.ReplaceAll(file, "{", "{{")}
		if strings.ContainsAny(file, "*?[") {
			t.setText("multiplicity", "*")
		}
	}
	t.setText("multiplicity", g.param("multiplicity").Value)
	if declared := g.param("content_type").Value; declared != definition.AnyType { // otherwise the ending decides
		t.setText("content_type", declared)
	}
	t.setText("description", g.Description)
	m.reportUnknown("output "+g.Name, g, "multiplicity", "content_type", "default")
}

// checkScript reports what an author must look at in the script.
func (m *importer) checkScript(script string) {
	if strings.TrimSpace(script) == "" {
		m.add("the description has no script; write it into %s", scriptFile)
	}
	if strings.Contains(script, "#SBATCH") {
		m.add("%s: #SBATCH has no effect; set resources in %s", scriptFile, definition.MainFile)
	}
	for _, t := range m.ofKind("parameter") {
		if t.values["type"] == quote("string") && t.values["options"]+t.values["pattern"] == "" {
			m.add(`parameter %[1]s can be any text: write "$%[1]s" with quotes in %s, or set a pattern`, t.name, scriptFile)
		}
	}
}

func (m *importer) ofKind(kind string) []*table {
	return slices.DeleteFunc(slices.Clone(m.tables), func(t *table) bool { return t.kind != kind })
}

// source returns the definition.toml. The first output is the main one.
func (m *importer) source() []byte {
	if outputs := m.ofKind("output"); len(outputs) > 0 {
		outputs[0].set("main", "true")
	}
	var out, args strings.Builder
	fmt.Fprintf(&out, "format = %d\n", definition.Format)
	m.top.write(&out)
	for _, t := range m.tables {
		t.write(&out)
		if t.args != nil {
			fmt.Fprintf(&args, "  %s,\n", quoteAll(t.args))
		}
	}
	fmt.Fprintf(&out, "\n[run]\nscript = %q\ncommand = [\n  \"bash\", \"{script}\",\n%s]\n", runnerFile, &args)
	return []byte(out.String())
}

var keyPattern = regexp.MustCompile(`^(?:(parameter|input|output|people)\[(\d+)\]\.)?(\w+)`)

// leaveOutInvalid removes the keys that a definition does not allow, because OPUS checks nothing. A table with an
// invalid name is removed as a whole. It reports whether it has changed something.
func (m *importer) leaveOutInvalid() (changed bool) {
	_, err := definition.Parse(definition.MainFile, m.source())
	for _, e := range config.List(err) {
		at, t, where := keyPattern.FindStringSubmatch(e.Key), m.top, "job"
		if at == nil {
			continue
		}
		if i, err := strconv.Atoi(at[2]); err == nil {
			t = m.ofKind(at[1])[i]
			where = t.kind + " " + t.name
		}

		switch key := at[3]; {
		case t.values[key] == "", t == m.top && key == "name":
			continue
		case key == "name":
			m.add("%s is left out: %s", where, e.Problem)
		default:
			m.add("%s: %s = %.60s is left out: %s", where, key, t.values[key], e.Problem)
		}
		delete(t.values, at[3])
		changed = true
	}
	m.tables = slices.DeleteFunc(m.tables, func(t *table) bool { return t.values["name"] == "" })
	return changed
}
