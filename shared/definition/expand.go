package definition

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MaxArgument is the maximum length of one argument, in bytes.
const MaxArgument = 32 << 10

// maxArguments is the maximum length of all arguments together, in bytes. Linux allows more.
const maxArguments = 1 << 20

// ArgvContext has the values that replace placeholders.
type ArgvContext struct {
	Values    Values
	Inputs    map[string][]string // input -> paths of its files, relative to the working directory
	Resources Resources
	Script    string // path of the script
	Job       JobFacts
}

// JobFacts has the values of the placeholders {job.KEY}.
type JobFacts struct {
	ID, Label string
	RunLimit  int64 // seconds
}

func (j JobFacts) lookup(key string) []string {
	switch {
	case key == "id":
		return []string{j.ID}
	case key == "run_limit":
		return []string{strconv.FormatInt(j.RunLimit, 10)}
	case j.Label != "":
		return []string{j.Label}
	}
	return nil
}

// Argv returns the command that starts the code, with placeholders replaced by values.
//
// A string that is only one placeholder becomes one argument for each value. If a value is unset, the string is
// omitted, or the whole list that contains it. Without run.command, Argv returns the script and its interpreter, so
// that the script needs no execute permission. Errors wrap ErrArgument.
func (d *Definition) Argv(ctx ArgvContext) ([]string, error) {
	if len(d.Run.Command) == 0 {
		return append(append([]string(nil), d.Run.Interpreter...), ctx.Script), nil
	}

	var argv []string
	total := 0
	for _, e := range d.Run.Command {
		args, err := d.expandElement(ctx, e)
		if err != nil {
			return nil, err
		}
		for _, a := range args {
			if len(a) > MaxArgument || strings.ContainsRune(a, 0) {
				return nil, fmt.Errorf("%w: %q is longer than %d bytes or contains a NUL", ErrArgument, clip(a), MaxArgument)
			}
			total += len(a) + 1
		}
		argv = append(argv, args...)
	}

	if total > maxArguments {
		return nil, fmt.Errorf("%w: all arguments together are longer than %d bytes", ErrArgument, maxArguments)
	}
	return argv, nil
}

func (d *Definition) expandElement(ctx ArgvContext, e Element) ([]string, error) {
	if values, _ := ctx.Values.Get(e.When); e.When != "" && !slices.ContainsFunc(values, isTrue) {
		return nil, nil
	}

	var args []string
	for _, s := range e.List {
		parts, err := parseParts(s)
		if err != nil {
			return nil, err
		}
		expanded, set, err := d.expandArgument(ctx, parts)
		if err != nil || !set {
			return nil, err
		}
		args = append(args, expanded...)
	}
	return args, nil
}

// expandArgument expands one string of a command. set is false if a value in it is unset.
func (d *Definition) expandArgument(ctx ArgvContext, parts []part) (args []string, set bool, err error) {
	if len(parts) == 1 {
		values := d.lookup(ctx, parts[0])
		if d.isSplit(parts[0]) {
			values = strings.Fields(strings.Join(values, " "))
		}
		for _, v := range values {
			if d.looksLikeOption(parts[0], v) {
				return nil, false, fmt.Errorf("%w: %s: %q begins with \"-\"", ErrArgument, parts[0].name(), clip(v))
			}
		}
		return values, len(values) > 0, nil
	}

	var b strings.Builder
	for _, p := range parts {
		values := d.lookup(ctx, p)
		if len(values) != 1 {
			return nil, false, nil
		}
		if b.Len() == 0 && d.looksLikeOption(p, values[0]) {
			return nil, false, fmt.Errorf("%w: %s: %q begins with \"-\"", ErrArgument, p.name(), clip(values[0]))
		}
		b.WriteString(values[0])
	}
	return []string{b.String()}, true, nil
}

// looksLikeOption reports whether a placeholder is replaced by a user's text that a program would read as an option.
func (d *Definition) looksLikeOption(p part, v string) bool {
	if d.Script != nil { // its user has signed all values
		return false
	}
	if param := d.Parameter(p.text); p.kind == paramRef && param != nil {
		return param.looksLikeOption(v)
	}
	return (p.kind == paramRef || p.kind == inputRef || p == jobLabel) && strings.HasPrefix(v, "-")
}

// isSplit reports whether a placeholder is an array that becomes one argument for each element.
func (d *Definition) isSplit(p part) bool {
	param := d.Parameter(p.text)
	return p.kind == paramRef && param != nil && param.Split
}

// lookup returns the values of a placeholder, or nil if it is unset. For literal text, it returns the text.
func (d *Definition) lookup(ctx ArgvContext, p part) []string {
	switch p.kind {
	case paramRef:
		values, _ := ctx.Values.Get(p.text)
		return values
	case inputRef:
		return ctx.Inputs[p.text]
	case resourceRef:
		return []string{ctx.Resources.text(p.text)}
	case scriptRef:
		return []string{ctx.Script}
	case jobRef:
		return ctx.Job.lookup(p.text)
	}
	return []string{p.text}
}

// Translate converts a text of the definition for another system. field converts the placeholder of a parameter or
// input, which may have many values, and that of the job, by a name such as "job.id". fixed converts the rest, with the
// defaults of resources.
func (d *Definition) Translate(
	text string, fixed func(string) string, field func(name string, many bool) string,
) string {
	parts, _ := parseParts(text) // the definition is valid
	resources, _ := d.Resources(nil)
	var out strings.Builder
	for _, p := range parts {
		if p.kind == paramRef || p.kind == inputRef {
			out.WriteString(field(p.text, d.canHaveMany(p)))
		} else if p.kind == jobRef {
			out.WriteString(field(p.name(), false))
		} else {
			out.WriteString(fixed(d.lookup(ArgvContext{Resources: resources, Script: d.Run.Script}, p)[0]))
		}
	}
	return cmp.Or(out.String(), fixed(""))
}

// Environment returns the environment variables of the definition as NAME=value, sorted. It omits variables that
// contain an unset input.
func (d *Definition) Environment(ctx ArgvContext) ([]string, error) {
	var env []string
	for _, name := range sortedKeys(d.Run.Environment) {
		parts, err := parseParts(d.Run.Environment[name])
		if err != nil {
			return nil, err
		}
		value, set := "", true
		for _, p := range parts {
			values := d.lookup(ctx, p)
			if len(values) != 1 {
				set = false
				break
			}
			value += values[0]
		}
		if set {
			env = append(env, name+"="+value)
		}
	}
	return env, nil
}

// Stdin returns the path of the file for standard input, or "" if there is none.
func (d *Definition) Stdin(ctx ArgvContext) string {
	parts, err := parseParts(d.Run.Stdin)
	if err != nil || len(parts) != 1 {
		return ""
	}
	if paths := d.lookup(ctx, parts[0]); len(paths) == 1 {
		return paths[0]
	}
	return ""
}

// ParamsJSON returns the content of params.json: an object with all parameters that are not secret. Unset parameters
// are null. Parameters that can have several values are arrays.
func (d *Definition) ParamsJSON(values Values) ([]byte, error) {
	return d.valuesJSON(values, false)
}

// SecretsJSON returns the same for the secret parameters, or nil if there are none.
func (d *Definition) SecretsJSON(values Values) ([]byte, error) {
	for _, p := range d.Parameters {
		if p.Secret {
			return d.valuesJSON(values, true)
		}
	}
	return nil, nil
}

func (d *Definition) valuesJSON(values Values, secret bool) ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('{')

	for _, p := range d.valueParameters() {
		if p.Secret != secret || d.Reproduction != nil && p.Name == OriginalParameter {
			continue
		}
		list, set := values.Get(p.Name)
		text, err := marshalJSON(p.jsonValue(list, set))
		if err != nil {
			return nil, fmt.Errorf("write parameter %s as JSON: %w", p.Name, err)
		}
		if b.Len() > 1 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "\n  %q: %s", p.Name, text)
	}
	b.WriteString("\n}\n")
	return b.Bytes(), nil
}

// jsonValue converts the values of a parameter for encoding as JSON.
func (p *Parameter) jsonValue(list []string, set bool) any {
	if !set {
		return nil
	}
	all := make([]any, len(list))
	for i, s := range list {
		all[i] = p.jsonElement(p.Standard(s))
	}
	if p.Multiplicity.Many() {
		return all
	}
	if len(all) == 0 {
		return nil
	}
	return all[0]
}

func (p *Parameter) jsonElement(s string) any {
	if !p.isArray() {
		return p.Type.jsonScalar(s)
	}
	elements := []any{}
	for word := range strings.FieldsSeq(s) {
		elements = append(elements, p.Type.jsonScalar(word))
	}
	return elements
}

// jsonInfinity writes the ends of an open interval. JSON has no infinity, but most readers round these numbers to it.
var jsonInfinity = strings.NewReplacer("+Inf", "1.0e+999", "-Inf", "-1.0e+999")

func (t Type) jsonScalar(s string) any {
	switch {
	case t == Boolean:
		return s == "true"
	case t.Numeric():
		return json.Number(jsonInfinity.Replace(s))
	}
	return s
}

// marshalJSON is json.Marshal without the escapes for HTML, which make the text hard to read.
func marshalJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimRight(b.Bytes(), "\n"), nil
}
