package opus

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// table is a TOML table that keeps the order of its keys, so that people can read and edit the file.
type table struct {
	kind   string // parameter, input, output or people; empty for the top level
	name   string
	old    string // the name in OPUS, which is that of the variable
	keys   []string
	values map[string]string // in the syntax of TOML
	args   []string          // of the runner, which set its variable
	// lateFiles are the names of a result that are known only when the script has ended, such as "${prefix}.log". The
	// runner then moves its files into the folder NAME.result.
	lateFiles   string
	opusDefault string // see definition.Opus.Defaults
}

func newTable(kind, name string) *table {
	t := &table{kind: kind, name: name, values: map[string]string{}}
	t.set("name", quote(name))
	return t
}

func (t *table) set(key, value string) {
	if !slices.Contains(t.keys, key) {
		t.keys = append(t.keys, key)
	}
	t.values[key] = value
}

// setText sets a string, unless it is empty.
func (t *table) setText(key, text string) {
	if text = strings.TrimSpace(text); text != "" {
		t.set(key, quote(text))
	}
}

func (t *table) write(out *strings.Builder) {
	if t.kind != "" {
		fmt.Fprintf(out, "\n[[%s]]\n", t.kind)
	}
	for _, key := range t.keys {
		if value, ok := t.values[key]; ok {
			fmt.Fprintf(out, "%s = %s\n", key, value)
		}
	}
}

// quote returns a string of TOML. Some escapes of Go do not exist there.
func quote(text string) string {
	var out strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			out.WriteString(`\` + string(r))
		case r == '\n':
			out.WriteString(`\n`)
		case unicode.IsControl(r):
			fmt.Fprintf(&out, `\u%04X`, r)
		default:
			out.WriteRune(r)
		}
	}
	return `"` + out.String() + `"`
}

func quoteAll(texts []string) string {
	var quoted []string
	for _, text := range texts {
		quoted = append(quoted, quote(text))
	}
	return strings.Join(quoted, ", ")
}
