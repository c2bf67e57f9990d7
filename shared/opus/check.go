package opus

import (
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// This file finds what an author must look at in a script. It does not parse bash: a doubtful case may be missed.

// checkScript reports what an author must look at in the script.
func (m *importer) checkScript(script string) {
	if strings.TrimSpace(script) == "" {
		m.changes = slices.Insert(m.changes, 0, "the description has no script; write it into "+ScriptFile)
	}
	code := expandedText(script)
	for _, t := range m.ofKind("output") {
		code += "\n" + t.lateFiles
	}
	if unset := unsetVariables(code, m.variables()); unset != nil {
		m.changes = slices.Insert(m.changes, 0, ScriptFile+" reads unset variables: "+strings.Join(unset, ", ")+
			"; if users send them, declare them in "+definition.MainFile+", and add them to run.command")
	}
	if callsJobEvent.MatchString(code) {
		m.changes.add("%s calls an OPUS function that Consort does not have (job_event or copy_results); remove "+
			"the call",
			ScriptFile)
	}
	if usesHome.MatchString(code) {
		m.changes.add("%s uses the home directory, which is empty in Consort; write the full path", ScriptFile)
	}
	if readsJobData.MatchString(code) {
		m.changes.add("%s uses a file that OPUS wrote into $jd; that directory is empty in Consort", ScriptFile)
	}
	if strings.Contains(script, "#SBATCH") {
		m.others.add("%s: #SBATCH has no effect; set resources in %s", ScriptFile, definition.MainFile)
	}

	evaluated := strings.Join(evaluates.FindAllString(code, -1), "\n")
	words := word.FindAllString(evaluated, -1)
	for _, t := range m.tables {
		isFree := t.values["type"] == quote("string") && t.values["options"]+t.values["pattern"] == ""
		if (isFree || t.values["as_text"] != "") && slices.Contains(words, t.old) {
			m.others.add("%s %s can be any text, and %s may run it as a command, in eval, sh -c or arithmetic; "+
				"change the script, or allow only safe values", t.kind, t.name, ScriptFile)
		}
	}
}

const variableName = `[A-Za-z_][A-Za-z0-9_]*`

var (
	word          = lazyregexp.New(`\b` + variableName)
	callsJobEvent = lazyregexp.New(`(?m)(^|[;&|(])\s*(job_event|copy_results)(\s+[^\s(=]|\s*$|\s*;)`)
	usesHome      = lazyregexp.New(`(^|[\s=:])~/|\$\{?HOME\}?"?/`)
	readsJobData  = lazyregexp.New(`\$\{?jd\}?"?/(parameters\.sh|\S*_vot\.xml|std(out|err)\.log)`)
	evaluates     = lazyregexp.New(`\b(eval|let|(ba)?sh +-c) .*|\(\(.*?\)\)|\[\[.* -(eq|ne|lt|le|gt|ge) .*`)

	reads      = lazyregexp.New(`\$(?:\{[#!]?)?(` + variableName + `)`)
	arithmetic = lazyregexp.New(`\$\(\([^;\n]*?\)\)`)
	// sets matches text whose words are taken for variables that get a value.
	sets = lazyregexp.New(`(?m)(?:^|[\s;&|(){"])` + variableName + `(?:\[[^\]\n]*\])?\+?=` + // name=, name[1]+=
		`|\$\{` + variableName + `:?=` + `|\(\( *` + variableName + ` *=` +
		`|\b(?:for|select|printf +-v) +` + variableName +
		`|\b(?:read|readarray|mapfile|getopts|local|declare|typeset) [^;&|<$\n]*`)

	// given matches the variables that bash, the agent or a batch system sets.
	given = lazyregexp.New(`^(_|(OLD)?PWD|USER|LOGNAME|SHELL|LANG|TZ|HOST(NAME|TYPE)|OSTYPE|MACHTYPE|LINENO|REPLY|` +
		`OPTARG|PIPESTATUS|FUNCNAME|SHLVL|MAPFILE|EPOCH\w+|SOURCE_DATE_EPOCH|XDG_CACHE_HOME|\w+_THREADS|CUDA_VISIBLE_DEVICES|` +
		`SLURMD?_\w+)$`)
)

// unsetVariables returns the variables that code reads, but that are neither set there nor declared, sorted.
func unsetVariables(code string, declared []string) []string {
	unset := map[string]bool{}
	for _, m := range reads.FindAllStringSubmatch(code, -1) {
		unset[m[1]] = true
	}
	for _, sum := range arithmetic.FindAllString(code, -1) {
		if !strings.Contains(sum[3:], "$(") {
			for _, name := range word.FindAllString(sum, -1) {
				unset[name] = true
			}
		}
	}
	for _, name := range append(word.FindAllString(strings.Join(sets.FindAllString(code, -1), " "), -1), declared...) {
		delete(unset, name)
	}
	maps.DeleteFunc(unset, func(name string, _ bool) bool { return given.MatchString(name) || shellNames.MatchString(name) })
	return slices.Sorted(maps.Keys(unset))
}

var hereDocument = lazyregexp.New(`^<<-? *(['"\\]?)(\w+)['"]?`)

// expandedText returns a script without the parts in which bash expands nothing: comments, single quotes, escaped
// characters and quoted here-documents. Of other here-documents, it keeps only the variables.
func expandedText(script string) string {
	var out strings.Builder
	var documents [][]string // that begin after this line
	inQuotes := false
	for rest := script; rest != ""; {
		c, afterBlank := rest[0], len(rest) == len(script) || strings.IndexByte(" \t\n;", script[len(script)-len(rest)-1]) >= 0
		switch {
		case c == '\\':
			rest = rest[min(2, len(rest)):]
			continue
		case c == '"':
			inQuotes = !inQuotes
		case inQuotes:
		case c == '\'':
			_, rest, _ = strings.Cut(rest[1:], "'")
			out.WriteString("''")
			continue
		case c == '#' && afterBlank:
			line, _, _ := strings.Cut(rest, "\n")
			rest = rest[len(line):]
			continue
		case strings.HasPrefix(rest, "<<<"):
			out.WriteString("<<")
			rest = rest[2:]
		case c == '<' && hereDocument.MatchString(rest):
			documents = append(documents, hereDocument.FindStringSubmatch(rest))
		case c == '\n' && documents != nil:
			for _, d := range documents {
				rest = "\n" + skipDocument(&out, rest[1:], d[2], d[1] == "")
			}
			documents = nil
		}
		out.WriteByte(c)
		rest = rest[1:]
	}
	return out.String()
}

// skipDocument returns what follows a here-document. If the document is expanded, it writes its variables.
func skipDocument(out *strings.Builder, text, end string, isExpanded bool) string {
	for text != "" {
		var line string
		if line, text, _ = strings.Cut(text, "\n"); strings.TrimSpace(line) == end {
			break
		}
		if isExpanded {
			out.WriteString("\n" + strings.Join(reads.FindAllString(strings.ReplaceAll(line, `\$`, ""), -1), " "))
		}
	}
	return text
}
