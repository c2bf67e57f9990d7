package opus

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	typed "consort/shared/value"
)

// maxRepairs limits the rounds in which keys are left out; one can make another key invalid.
const maxRepairs = 8

// Options are what an import knows besides the job description. All may be zero.
type Options struct {
	OldName string // of the code in OPUS; empty: the one in the description
	Script  []byte // the file that OPUS runs; nil: the script in the description

	Name, Version string // of the definition; empty: DefinitionName, and the version in the description
	NoAlias       bool   // the old name does not become an alias
	InputPrefix   string // see definition.Opus

	DefaultDuration, MaxDuration time.Duration // EXECUTION_DURATION_DEF and EXECUTION_DURATION_MAX
	Memory                       config.Size
	Nodes, Cores                 int
}

// Code is an imported code.
type Code struct {
	Files  map[string][]byte
	Bundle *definition.Bundle // nil if the files have errors
	Report Report             // first the errors, then what changes a result or stops a job
}

// importer collects the tables of a definition.toml.
type importer struct {
	Options
	job             group
	fields, results map[string]string // new names by old ones
	top             *table
	tables          []*table
	changes, others Report // what changes a result or stops a job, and the rest
}

// Convert converts a job description into a definition. It fails only if the text is no job description.
func Convert(description []byte, o Options) (*Code, error) {
	job, err := readJob(description)
	if err != nil {
		return nil, err
	}
	o.OldName = cmp.Or(o.OldName, job.Name)
	script := withoutCR(job.param("script").Value)
	if o.Script != nil {
		script = withoutCR(string(o.Script))
	}

	m := &importer{Options: o, job: job}
	m.addHead()
	m.addFields()
	for range maxRepairs {
		if !m.leaveOutInvalid() {
			break
		}
	}
	m.checkScript(script)

	c := &Code{Files: map[string][]byte{
		definition.MainFile: m.source(), runnerFile: runner, ScriptFile: []byte(script), DescriptionFile: description,
	}}
	c.Files[definition.MainFile] = append(c.Files[definition.MainFile], checksumLine(definition.NewFiles(c.Files))...)
	c.Bundle, err = definition.FromFiles(c.Files)
	for _, e := range config.List(err) {
		c.Report.add("correct this by hand: %v", e)
	}
	c.Report = slices.Concat(c.Report, m.changes, m.others)
	return c, nil
}

func withoutCR(script string) string { return strings.ReplaceAll(script, "\r", "") }

// checksumLine returns the last line of an imported definition.toml, for the files without that line.
func checksumLine(files map[string]definition.File) string {
	sum := sha256.Sum256([]byte(files[definition.MainFile].SHA256 + files[ScriptFile].SHA256 + files[runnerFile].SHA256))
	return fmt.Sprintf("checksum = \"%x\" # shows whether the code was edited after its import\n", sum[:8])
}

func (m *importer) addHead() {
	job, name := m.job, cmp.Or(m.Name, DefinitionName(m.OldName))
	t := newTable("", name)
	m.top = t
	if !strings.EqualFold(name, m.OldName) && !m.NoAlias && definition.ValidAlias(m.OldName) {
		t.set("aliases", "["+quote(m.OldName)+"]")
	} else if name != m.OldName {
		m.others.add("the code is named %s; only OPUS clients can use the name %.60q", name, m.OldName)
	}
	version := cmp.Or(m.Version, strings.TrimSpace(job.param("version").Value), "1")
	if !ids.ValidVersion(version) {
		m.others.add("version: %.60q became 1, because a version must consist of one to three numbers", version)
		version = "1"
	}

	t.setText("version", version)
	t.setText("title", m.OldName)
	t.setText("description", job.Description)
	kind, subtype := strings.TrimSpace(job.param("type").Value), job.param("subtype").Value
	if i := slices.IndexFunc(definition.ActivityTypes, func(s string) bool { return strings.EqualFold(s, kind) }); i >= 0 {
		t.setText("type", definition.ActivityTypes[i])
	} else if kind != subtype {
		subtype = kind + " " + subtype
	}
	t.setText("subtype", subtype)
	t.setText("doc", job.param("doculink").Value)
	t.set("files", "["+quoteAll([]string{runnerFile, ScriptFile, DescriptionFile})+"]")
	m.addDuration()
	m.addResources()
	if contact := cmp.Or(job.param("contact_name").Value, job.param("contact_email").Value); contact != "" {
		person := newTable("people", contact)
		person.setText("email", job.param("contact_email").Value)
		person.set("contact", "true")
		m.tables = append(m.tables, person)
	}
}

func (m *importer) addDuration() {
	const day, usualInOPUS, longest = 24 * time.Hour, 120 * time.Second, 366 * 24 * time.Hour
	usual := cmp.Or(m.DefaultDuration, usualInOPUS)
	if text := cmp.Or(m.job.param("executionDuration").Value, m.job.param("executionduration").Value); text != "" {
		if seconds, err := typed.ParseWhole(text, 32); err == nil && seconds >= 0 {
			usual = time.Duration(seconds) * time.Second
		} else {
			m.changes.add("executionDuration %.60q is not a number of seconds; jobs get a time limit of %s", text,
				config.Duration(usual))
		}
	}
	most := min(cmp.Or(m.MaxDuration, max(day, usual)), longest)
	if usual > most {
		m.changes.add("executionDuration is above the maximum; jobs are stopped after %s", config.Duration(most))
	}
	m.top.set("duration", fmt.Sprintf(`{ default = "%s", max = "%s" }`,
		config.Duration(min(cmp.Or(usual, most), most)), config.Duration(most)))
}

// addResources lets users choose as freely as in OPUS. The sites have their own limits.
func (m *importer) addResources() {
	const mostCount, mostMemory = 1024, 16 * config.TiB
	count := func(n int) string {
		return fmt.Sprintf("{ default = %d, min = 1, max = %d }", max(n, 1), max(n, mostCount))
	}
	m.top.set("resources.nodes", count(m.Nodes))
	m.top.set("resources.cores", count(m.Cores))
	m.top.set("resources.memory", fmt.Sprintf(`{ default = "%s", min = "1 MiB", max = "%s" }`,
		max(cmp.Or(m.Memory, config.GiB), config.MiB), max(m.Memory, mostMemory)))
}

func (m *importer) ofKind(kind string) []*table {
	return slices.DeleteFunc(slices.Clone(m.tables), func(t *table) bool { return t.kind != kind })
}

// jobVariables are the variables that the job itself sets, by their placeholders.
var jobVariables = map[string]string{"job.id": "JOBID", "job.label": "runId", "job.run_limit": "executionDuration"}

// source returns the definition.toml, without its checksum.
func (m *importer) source() []byte {
	var out strings.Builder
	fmt.Fprintf(&out, "format = %d\n", definition.Format)
	m.top.write(&out)
	for _, t := range m.tables {
		t.write(&out)
	}

	var results []string
	for _, t := range m.ofKind("output") {
		if isVariable(t.old) && t.lateFiles == "" {
			results = append(results, t.old)
		}
	}
	fmt.Fprintf(&out, "\n[run]\nscript = %q\ncommand = [\n  \"bash\", \"{script}\",\n", runnerFile)
	line := func(args ...string) { fmt.Fprintf(&out, "  %s,\n", quoteAll(args)) }
	line("_opus_script="+literalText(m.OldName)+".sh", "_opus_results="+strings.Join(results, " "))
	line("JOBID={job.id}", "runId=", "runId={job.label}", "executionDuration={job.run_limit}")
	for _, t := range m.tables {
		if t.args != nil && isVariable(t.old) {
			line(t.args...)
		}
		if t.lateFiles != "" {
			line(definition.LateArgument + t.name + "=" + literalText(t.lateFiles))
		}
	}
	out.WriteString("]\n")

	fmt.Fprintf(&out, "\n[opus]\nname = %s\n", quote(m.OldName))
	writeOldNames(&out, "fields", append(m.ofKind("parameter"), m.ofKind("input")...))
	writeOldNames(&out, "results", m.ofKind("output"))
	m.writeInputRules(&out)
	return []byte(out.String())
}

// writeInputRules writes the keys of [opus] for the inputs of a code from OPUS 0.6 or later.
func (m *importer) writeInputRules(out *strings.Builder) {
	inputs := m.ofKind("input")
	if m.InputPrefix == "" || len(inputs) == 0 {
		return
	}
	fmt.Fprintf(out, "input_prefix = %s\n", quote(m.InputPrefix))
	var defaults []string
	for _, t := range inputs {
		if t.opusDefault != "" {
			defaults = append(defaults, t.name+" = "+quote(t.opusDefault))
		}
	}
	if defaults != nil {
		fmt.Fprintf(out, "defaults = { %s }\n", strings.Join(defaults, ", "))
	}
}

// literalText returns a text of a command in which nothing is a placeholder.
func literalText(text string) string { return strings.ReplaceAll(text, "{", "{{") }

func writeOldNames(out *strings.Builder, key string, tables []*table) {
	var renamed []string
	for _, t := range tables {
		if t.old != "" && t.old != t.name {
			renamed = append(renamed, t.name+" = "+quote(t.old))
		}
	}
	if renamed != nil {
		fmt.Fprintf(out, "%s = { %s }\n", key, strings.Join(renamed, ", "))
	}
}

var keyPattern = lazyregexp.New(`^(?:(parameter|input|output|people)\[(\d+)\]\.)?(\w+)`)

// Keys that an import may leave out. Errors in other keys remain for the author.
var (
	describingKeys = []string{"description", "subtype", "doc", "email", "unit", "ucd", "utype", "content_type"}
	checkingKeys   = []string{"min", "max", "options", "arraysize", "xtype", "default"}
)

// leaveOutInvalid removes the keys that a definition does not allow, because OPUS checks nothing. It reports whether it
// has changed something.
func (m *importer) leaveOutInvalid() (changed bool) {
	_, err := definition.Parse(definition.MainFile, m.source())
	done := map[*table]bool{} // the other errors of a table may follow from its first
	for _, e := range config.List(err) {
		at, t, where := keyPattern.FindStringSubmatch(e.Key), m.top, "job"
		if at == nil {
			continue
		}
		if i, err := strconv.Atoi(at[2]); err == nil {
			t = m.ofKind(at[1])[i]
			where = t.kind + " " + t.name
		}

		key, report := at[3], &m.others
		switch {
		case done[t] || t.values[key] == "":
			continue
		case slices.Contains(checkingKeys, key):
			report, done[t] = &m.changes, true
		case !slices.Contains(describingKeys, key):
			continue
		}
		report.add("%s: %s = %.60s is left out: %s", where, key, t.values[key], e.Problem)
		delete(t.values, key)
		changed = true
	}
	return changed
}

// variables returns the names of the variables that a script gets.
func (m *importer) variables() []string {
	return slices.Concat([]string{"wd", "jd", "rs"}, slices.Collect(maps.Values(jobVariables)),
		slices.Collect(maps.Keys(m.fields)), slices.Collect(maps.Keys(m.results)))
}
