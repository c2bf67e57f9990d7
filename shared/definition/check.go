package definition

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/value"
)

// Problem is an error in the values or inputs that a user gave.
type Problem struct {
	Name  string `json:"name"`            // parameter, input or resource field
	Value string `json:"value,omitempty"` // as given, shortened; empty for a secret
	Why   string `json:"why"`
	// Missing is set if a required parameter or input was not given. Such a job can be created, but not run.
	Missing bool `json:"missing,omitempty"`
	// Hidden is set if the value names a job or sweep that a guest may be able to read after a login.
	Hidden bool `json:"-"`
	// Repeated is set if several values were given where only one is allowed.
	Repeated bool `json:"-"`
	// Retracted is set if the value is a retracted file, which the user can allow.
	Retracted bool `json:"-"`
}

// Error returns the problem in one line.
func (p Problem) Error() string {
	if p.Value == "" {
		return p.Name + ": " + p.Why
	}
	return fmt.Sprintf("%s: %q: %s", p.Name, p.Value, p.Why)
}

// maxWrong is how many wrong values of one parameter or input are reported, and how many unknown names.
const maxWrong = 10

// unchecked returns one problem for all values after the last reported one.
func unchecked(name string, count int) Problem {
	return Problem{Name: name, Why: fmt.Sprintf("and %d more values, which were not checked", count)}
}

func wrongCount(name string, count int, allowed Multiplicity) []Problem {
	why := fmt.Sprintf("given %d times; allowed: %s", count, allowed)
	return []Problem{{Name: name, Why: why, Repeated: allowed.Max == 1}}
}

// withMoreUnknown says in the last of the problems of unknown names how many were left out.
func withMoreUnknown(problems []Problem, unknown int) []Problem {
	if unknown > maxWrong {
		problems[maxWrong-1].Why += fmt.Sprintf("; and %d more unknown names", unknown-maxWrong)
	}
	return problems
}

// Value has the effective values of one parameter: usually one.
type Value struct {
	Name    string   `json:"name"`
	Values  []string `json:"values"`  // canonical
	Default bool     `json:"default"` // they are the default of the definition
	Secret  bool     `json:"secret,omitempty"`
}

// Values has the effective values of a job in the order of the definition. It does not contain unset parameters.
type Values struct{ list []Value }

// All iterates over the effective values.
func (v Values) All() iter.Seq[Value] { return slices.Values(v.list) }

// Get returns the values of the parameter with exactly that name, and whether it is set.
func (v Values) Get(name string) ([]string, bool) {
	for _, e := range v.list {
		if e.Name == name {
			return e.Values, true
		}
	}
	return nil, false
}

// Map returns all effective values by name, as Check takes them.
func (v Values) Map() map[string][]string {
	m := make(map[string][]string, len(v.list))
	for _, e := range v.list {
		m[e.Name] = slices.Clone(e.Values)
	}
	return m
}

// standardFields are fields that DALI clients may send to any service. They are ignored, unless the definition has a
// parameter with that name.
var standardFields = []string{"VERSION", "LANG", "FORMAT", "MAXREC", "QUERY_TIMEOUT"}

// Check checks the given parameters and returns the effective values, including defaults. Upper and lower case of names
// are the same. Check ignores inputs, resources and standard fields of UWS and DALI. An empty value counts as not
// given, unless the parameter is text that may be empty: web forms send empty fields too. Only with requireAll, a
// missing required parameter is a problem.
func (d *Definition) Check(given map[string][]string, requireAll bool) (Values, []Problem) {
	return d.checkValues(given, requireAll, d.checkTyped)
}

// CheckOne returns the stored form of the values of one parameter, or its default. It takes no time for the other
// parameters, so Check can still find problems.
func (d *Definition) CheckOne(p *Parameter, given []string) ([]string, []Problem) {
	v, problems := p.effective(slices.Clone(given), d.checkTyped)
	return v.Values, problems
}

func (d *Definition) checkTyped(p *Parameter, s string) (string, error) {
	if d.Reproduction != nil { // another server has stored the value
		return p.checkStored(s)
	}
	if field := d.SODAField(p.Name); field != nil && field.parse != nil {
		standard, err := field.parse(s)
		if err != nil {
			return "", err
		}
		s = standard
	}
	v, err := p.check(d.Format, s)
	if p.Verbatim {
		return v, err
	}
	if i := slices.IndexFunc(p.Default, func(usual string) bool { return err == nil && p.same(usual, v) }); i >= 0 {
		return p.Default[i], nil // an old definition has another spelling
	}
	return v, err
}

// CheckStored is Check for a site, which does not trust the coordinators to enforce types, limits, options and
// patterns. It keeps the spelling of the values, so that the code gets what the job shows.
func (d *Definition) CheckStored(given map[string][]string, requireAll bool) (Values, []Problem) {
	return d.checkValues(given, requireAll, func(p *Parameter, s string) (string, error) {
		v, err := p.checkStored(s)
		if err == nil && d.Format >= 2 { // such a text can go into a configuration file
			err = p.checkXType(v)
		}
		return v, err
	})
}

// valueCheck checks one value of a parameter and returns its stored form.
type valueCheck func(p *Parameter, s string) (string, error)

func (d *Definition) checkValues(given map[string][]string, requireAll bool, check valueCheck) (Values, []Problem) {
	byName := map[string][]string{}
	problems := d.groupByParameter(given, byName)
	parameters := d.valueParameters()
	values := Values{make([]Value, 0, len(parameters))}
	for i := range parameters {
		p := &parameters[i]
		v, found := p.effective(byName[p.Name], check)
		problems = append(problems, found...)
		if v.Values != nil {
			values.list = append(values.list, v)
		} else if p.Required && requireAll && len(found) == 0 {
			problems = append(problems, Problem{Name: p.Name, Why: "must be given", Missing: true})
		}
	}
	return values, append(problems, d.findUnsafeValues(values)...)
}

// Effective returns the effective values of a job, including defaults. given returns the values that the user gave for
// a parameter. They are not checked again: Check has returned them when the job was created.
func (d *Definition) Effective(given func(name string) []string) Values {
	list := make([]Value, 0, len(d.Parameters))
	for _, p := range d.valueParameters() {
		if values := given(p.Name); len(values) > 0 {
			list = append(list, Value{Name: p.Name, Values: values, Secret: p.Secret})
		} else if p.Default != nil {
			list = append(list, Value{Name: p.Name, Values: p.Default, Default: true, Secret: p.Secret})
		}
	}
	return Values{list}
}

// groupByParameter adds the given values to byName, under the exact names of their parameters.
func (d *Definition) groupByParameter(given, byName map[string][]string) (problems []Problem) {
	unknown := 0
	for _, name := range sortedKeys(given) {
		if p := d.Parameter(name); p != nil {
			byName[p.Name] = append(byName[p.Name], given[name]...)
			continue
		}
		if in := d.Input(name); in != nil {
			byName[in.Name] = in.textOf(append(byName[in.Name], given[name]...))
			continue
		}
		if d.addRegions(name, given[name], byName) {
			continue
		}
		if IsReservedField(name) || slices.Contains(standardFields, strings.ToUpper(name)) {
			continue
		}
		if strings.EqualFold(name, "QUERY") && strings.Join(given[name], "") == "" { // pyvo cannot leave it out
			continue
		}
		if unknown++; unknown > maxWrong {
			continue
		}
		available := append(parameterNames(d), inputNames(d)...)
		why := "unknown parameter; available: "
		if d.SODAField(name) != nil {
			why = "this code cannot make such a cut; it takes: "
		}
		problems = append(problems, Problem{Name: clip(name), Why: why + joinNames(available)})
	}
	return withMoreUnknown(problems, unknown)
}

// effective returns the given values after checking them. If there are none, it returns the default, or no values. It
// overwrites given.
func (p *Parameter) effective(given []string, check valueCheck) (Value, []Problem) {
	if slices.Contains(given, "") && !p.emptyIsValue(check) {
		given = slices.DeleteFunc(given, func(s string) bool { return s == "" })
	}
	if len(given) == 0 {
		return Value{Name: p.Name, Values: slices.Clone(p.Default), Default: true, Secret: p.Secret}, nil
	}
	if !p.Multiplicity.Allows(len(given)) {
		return Value{}, wrongCount(p.Name, len(given), p.Multiplicity)
	}

	var problems []Problem
	for i, s := range given {
		if len(problems) == maxWrong {
			return Value{}, append(problems, unchecked(p.Name, len(given)-i))
		}
		stored, err := check(p, s)
		if err != nil {
			problems = append(problems, p.problem(s, err.Error()))
		}
		given[i] = stored
	}

	if len(problems) > 0 {
		return Value{}, problems
	}
	return Value{Name: p.Name, Values: given, Secret: p.Secret}, nil
}

// emptyIsValue reports whether the parameter is text that may be empty.
func (p *Parameter) emptyIsValue(check valueCheck) bool {
	if p.Type != String {
		return false
	}
	_, err := check(p, "")
	return err == nil
}

// maxWhy limits the reason of a problem, in bytes.
const maxWhy = 2000

func (p *Parameter) problem(given, why string) Problem {
	if p.Secret {
		given = ""
	}
	why = usertext.ShortenBytes(why, maxWhy) // it can quote the definition
	return Problem{Name: p.Name, Value: clip(given), Why: why}
}

// findUnsafeValues finds text that the program would read as an option, and names of output files outside the working
// directory. The agent would refuse them too, but only after the job has waited for its turn.
func (d *Definition) findUnsafeValues(values Values) []Problem {
	var problems []Problem
	for v := range values.All() {
		p := d.ParameterOfValue(v.Name)
		if i := slices.IndexFunc(v.Values, p.looksLikeOption); i >= 0 && d.Script == nil && d.beginsArgument(p) {
			problems = append(problems,
				p.problem(v.Values[i], `must not begin with "-", because the program would read it as an option`))
		}
	}

	for i := range d.Outputs {
		o := &d.Outputs[i]
		if list, _ := values.Get(o.NameFrom); len(list) == 1 {
			if p := d.Parameter(o.NameFrom); p != nil && !o.canHaveName(list[0]) {
				problems = append(problems, p.problem(list[0], "must be a plain relative file name"))
			}
		}
	}
	return problems
}

// beginsArgument reports whether an argument of the command begins with the value of a parameter.
func (d *Definition) beginsArgument(p *Parameter) bool {
	return slices.ContainsFunc(d.Run.Command, func(e Element) bool {
		return slices.ContainsFunc(e.List, func(s string) bool { return strings.HasPrefix(s, "{param."+p.Name+"}") })
	})
}

// Reference is one file that the user gave for an input.
type Reference struct {
	Kind Source `json:"kind"`
	Ref  string `json:"ref"`            // URL, id, or "consort:<job>/<result or input>"; any text for an upload
	Size int64  `json:"size,omitempty"` // bytes of an upload; 0: unknown
}

// ResultScheme is the prefix of references to results of earlier jobs.
const ResultScheme = "consort:"

// InputPrefix marks the name in a reference as that of an input: "consort:<job>/input:<name>".
const InputPrefix = "input:"

var resultPattern = lazyregexp.New(
	`^` + ResultScheme + `([a-z0-9]+)/((?:` + InputPrefix + `)?[A-Za-z][A-Za-z0-9_]{0,63})(?:/(.+))?$`)

// ParseReference parses the text that a user gave for an input: "consort:<job>/<result or input>", or an http, https,
// ftp or s3 URL. Any other text is an id. Blanks around a reference are removed, and those in a URL are encoded.
func ParseReference(s string) Reference {
	trimmed := usertext.Trim(s)
	lower := strings.ToLower(trimmed)
	switch {
	case strings.HasPrefix(trimmed, ResultScheme):
		if strings.Count(s, "/") > 1 { // the name of a file can end with a blank
			trimmed = s[strings.Index(s, ResultScheme):]
		}
		return Reference{Kind: FromJob, Ref: trimmed}
	case strings.HasPrefix(trimmed, SweepScheme):
		return Reference{Kind: FromJob, Ref: trimmed}
	case strings.HasPrefix(lower, "https://"), strings.HasPrefix(lower, "http://"), strings.HasPrefix(lower, "ftp://"),
		strings.HasPrefix(lower, s3Scheme):
		if url, err := value.ParseURI(s); err == nil {
			s = url
		}
		return Reference{Kind: FromURL, Ref: s}
	}
	return Reference{Kind: FromID, Ref: s}
}

// JobResult returns the parts of the reference "consort:<job>/<result>". One file of a collection is
// "consort:<job>/<result>/<path>". If the job has no such result, the reference names one of its inputs.
// With InputPrefix, which is not a part of result, it always does; see NamesInput.
func (r Reference) JobResult() (job, result, member string, ok bool) {
	m := resultPattern.FindStringSubmatch(r.Ref)
	if r.Kind != FromJob || m == nil || !ids.ValidJob(m[1]) || m[3] != "" && pathProblem(m[3]) != "" {
		return "", "", "", false
	}
	return m[1], strings.TrimPrefix(m[2], InputPrefix), m[3], true
}

// NamesInput reports whether the reference has the form "consort:<job>/input:<name>".
func (r Reference) NamesInput() bool {
	job, _, _, ok := r.JobResult()
	return ok && strings.HasPrefix(r.Ref, ResultScheme+job+"/"+InputPrefix)
}

// InputReference returns the reference to all files of an input of a job of d. It has InputPrefix only if the name
// could be that of a result.
func (d *Definition) InputReference(job, input string) string {
	if input == "result" || d.Output(input) != nil {
		input = InputPrefix + input
	}
	return ResultScheme + job + "/" + input
}

// InputValue has the files for one input of a job.
type InputValue struct {
	Name       string      `json:"name"`
	References []Reference `json:"references"`
	Default    bool        `json:"default,omitempty"`
}

// CheckInputs checks the given files and returns the effective inputs in the order of the definition, including
// defaults. Upper and lower case of names are the same. Only with requireAll, a missing required input is a problem.
func (d *Definition) CheckInputs(given map[string][]Reference, requireAll bool) ([]InputValue, []Problem) {
	byName := map[string][]Reference{}
	var problems []Problem
	unknown := 0
	for _, name := range sortedKeys(given) {
		if in := d.Input(name); in != nil {
			byName[in.Name] = append(byName[in.Name], given[name]...)
		} else if unknown++; unknown <= maxWrong {
			problems = append(problems, Problem{Name: clip(name), Why: "unknown input; available: " + joinNames(inputNames(d))})
		}
	}
	problems = withMoreUnknown(problems, unknown)

	var inputs []InputValue
	for i := range d.Inputs {
		in := &d.Inputs[i]
		v, found := in.effective(byName[in.Name])
		problems = append(problems, found...)
		if v != nil && !in.IsText(v.References[0]) { // Check returns the text
			inputs = append(inputs, *v)
		} else if v == nil && in.Required && requireAll && len(found) == 0 {
			problems = append(problems, Problem{Name: in.Name, Why: "must be given", Missing: true})
		}
	}
	return inputs, problems
}

func (in *Input) effective(given []Reference) (*InputValue, []Problem) {
	if len(given) == 0 {
		if in.Default == "" {
			return nil, nil
		}
		return &InputValue{Name: in.Name, References: []Reference{in.ParseReference(in.Default)}, Default: true}, nil
	}
	if slices.ContainsFunc(given, func(r Reference) bool { return in.IsText(r) != in.IsText(given[0]) }) {
		return nil, []Problem{{Name: in.Name, Why: "accepts files or text, but not both"}}
	}
	if !in.allowsReferences(given) {
		return nil, wrongCount(in.Name, len(given), in.Multiplicity)
	}

	var problems []Problem
	for i, r := range given {
		if len(problems) == maxWrong {
			return nil, append(problems, unchecked(in.Name, len(given)-i))
		}
		if problem := in.referenceProblem(r); problem != "" {
			problems = append(problems, Problem{Name: in.Name, Value: clip(r.Ref), Why: problem})
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return &InputValue{Name: in.Name, References: slices.Clone(given)}, nil
}

// referenceProblem returns why a file cannot be used for the input, or "" if it can.
func (in *Input) referenceProblem(r Reference) string {
	switch {
	case in.Takes(r.Kind):
	case r.Kind == FromJob:
		// It may be an input of the earlier job. Whoever finds the file checks where that came from.
	case r.Kind == FromID && in.Takes(FromUpload):
		return fmt.Sprintf("is neither a file nor a reference to a file; supported: %s; to upload a file, write "+
			"%s=@FILE in consort or curl", strings.Join(texts(in.From), ", "), in.Name)
	default:
		return fmt.Sprintf("source %q is not supported; supported: %s", r.Kind, strings.Join(texts(in.From), ", "))
	}

	if in.MaxSize > 0 && r.Size > int64(in.MaxSize) {
		return fmt.Sprintf("has %d bytes; the limit is %s", r.Size, in.MaxSize)
	}

	switch r.Kind {
	case FromJob:
		if _, ok := r.Sweep(); r.NamesSweep() && !ok {
			return "must be sweep:<name>/<result>, or sweep:<name> for the sweep's table; add " + PartialSuffix +
				" to allow missing rows"
		}
		if _, _, _, ok := r.JobResult(); !ok && !r.NamesSweep() {
			return "must be consort:<job>/<result>"
		}
	case FromURL:
		if err := checkText(URI, r.Ref); err != nil {
			return err.Error()
		}
	case FromID:
		if in.AsText { // Check checks it
			return ""
		}
		if usertext.Trim(r.Ref) == "" {
			return "must be an identifier, but is blank"
		}
		if len(r.Ref) > int(4*config.KiB) {
			return "must be an identifier of at most 4096 bytes"
		}
		if err := checkText(String, r.Ref); err != nil {
			return err.Error()
		}
	}
	return ""
}
