package definition

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/config"
)

// MainFile is the name of the TOML file in a definition's folder.
const MainFile = "definition.toml"

// document is the decoded TOML file. Keys that support several types, such as a number or a table, have their own
// fields here, which hide those of Definition. They are converted after decoding, so that errors can name the line.
type document struct {
	Definition
	Resources resourcesTOML   `toml:"resources"`
	Parameter []parameterTOML `toml:"parameter"`
	Input     []inputTOML     `toml:"input"`
	Run       runTOML         `toml:"run"`
	Test      []testTOML      `toml:"test"`
}

type resourcesTOML struct {
	Nodes   any   `toml:"nodes"`
	Tasks   any   `toml:"tasks"`
	Cores   any   `toml:"cores"`
	GPUs    any   `toml:"gpus"`
	Memory  any   `toml:"memory"`
	Scratch any   `toml:"scratch"`
	Network *bool `toml:"network"`
}

type parameterTOML struct {
	Parameter
	Default  any   `toml:"default"`
	Example  any   `toml:"example"`
	Min      any   `toml:"min"`
	Max      any   `toml:"max"`
	Options  []any `toml:"options"`
	Required *bool `toml:"required"`
}

type inputTOML struct {
	Input
	Required    *bool `toml:"required"`
	ContentType any   `toml:"content_type"`
}

type runTOML struct {
	Run
	Command []any `toml:"command"`
}

// Parse reads and validates the TOML text of a definition. The error is a config.Errors with all problems; file is the
// name of the text in them. Load also checks the files that the definition lists.
//
// paths are the files of the definition, from which the folders and patterns in "files" choose.
func Parse(file string, text []byte, paths ...string) (*Definition, error) {
	d, l, err := parse(file, text, pathList(slices.Sorted(slices.Values(paths))), false)
	if err != nil {
		return nil, err
	}
	if err := l.errs.Err(); err != nil {
		return nil, err
	}
	return d, nil
}

// parse returns the definition with its problems so far. It returns an error only if the text cannot be decoded.
func parse(file string, text []byte, files fileSource, isNew bool) (*Definition, *lint, error) {
	parsed, err := config.Parse(file, text)
	if err != nil {
		return nil, nil, err
	}

	l := &lint{file: file, isNew: isNew}
	var doc document
	ignored, err := config.SplitIgnored(decode(parsed, &doc))
	if err != nil {
		l.errs = config.List(err)
		if slices.ContainsFunc(l.errs, func(e *config.Error) bool { return !e.Unknown }) {
			return nil, nil, err
		}
	}
	l.where = parsed.Positions
	for _, e := range l.where.LaTeX(file) {
		l.warnings = append(l.warnings, e.Key+": "+e.Problem)
	}
	d := l.convert(&doc)
	d.Ignored = ignored
	if max(len(d.Files), len(d.Parameters), len(d.Inputs), len(d.Outputs), len(d.Config)) > 2*maxList {
		return nil, nil, config.Errors{{File: file, Problem: fmt.Sprintf("a list has more than %d entries", maxList)}}
	}
	l.expandFiles(d, files)
	l.addPrivateFiles(d, files)
	l.checkPackages(d, files)
	l.checkDefinition(d)
	l.addTests(d, doc.Test)
	return d, l, nil
}

// lint collects the problems of one definition.
type lint struct {
	file  string
	where *config.Positions
	errs  config.Errors
	isNew bool // it is not published yet, so it must also keep the limits that earlier releases did not have
	effort

	fileEntries []int // for each of Definition.Files, the index of its entry in "files"
	leftOut     []leftOutFile
	warnings    []string // about the content of files
}

// add records a problem of the key at path, such as "parameter[2].unit".
func (l *lint) add(path, format string, args ...any) {
	if len(l.errs) >= maxProblems {
		return
	}
	line, column := l.where.Find(path)
	l.errs = append(l.errs, &config.Error{
		File: l.file, Line: line, Column: column, Key: path, Problem: fmt.Sprintf(format, args...),
	})
}

// convert turns the decoded document into a Definition with defaults filled in.
func (l *lint) convert(doc *document) *Definition {
	d := doc.Definition
	d.Limits = l.parseLimits(&doc.Resources)
	if d.Format >= 2 {
		l.openLimits(&d.Limits)
	}
	l.fillDurations("duration", &d.Duration, time.Hour, 24*time.Hour)
	l.fillDurations("retention", &d.Retention, 30*24*time.Hour, 365*24*time.Hour)
	d.Retry = l.fillRetry(d.Retry)

	for i := range d.Config {
		setDefault(&d.Config[i].Style, Plain)
	}

	for i := range doc.Parameter {
		d.Parameters = append(d.Parameters, l.convertParameter(fmt.Sprintf("parameter[%d]", i), &doc.Parameter[i]))
	}

	for i := range doc.Input {
		in := newInput(&doc.Input[i])
		in.ContentType = l.convertContentTypes(fmt.Sprintf("input[%d].content_type", i), doc.Input[i].ContentType)
		if _, isString := doc.Input[i].ContentType.(string); isString {
			d.HasTypeAsString = true
		}
		in.S3IsID = d.Format < 2 && in.Takes(FromID)
		d.Inputs = append(d.Inputs, in)
	}
	d.Run = doc.Run.Run
	d.Run.Command = l.convertCommand(doc.Run.Command)
	if d.Run.Exit.OK == nil {
		d.Run.Exit.OK = []int{0}
	}

	for i := range d.Outputs {
		o := &d.Outputs[i]
		setDefault(&o.Usage, "Main")
		o.TypeByEnding = o.ContentType == ""
		setDefault(&o.ContentType, AnyType)
		if d.Format >= 2 && len(o.File) > 1 {
			o.File = strings.TrimSuffix(o.File, "/") // as people write a folder
		}
		setDefault(&o.Multiplicity, Multiplicity{1, 1})
	}
	return &d
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// fillDurations fills in a missing default or maximum. If only the default is set, it is also the maximum.
func (l *lint) fillDurations(key string, r *DurationRange, defaultValue, maximum time.Duration) {
	hasDefault, hasMax := l.where.Has(key+".default"), l.where.Has(key+".max")
	switch {
	case !hasDefault && !hasMax:
		r.Default, r.Max = config.Duration(defaultValue), config.Duration(maximum)
	case !hasMax:
		r.Max = r.Default
	case !hasDefault:
		r.Default = min(config.Duration(defaultValue), r.Max)
	}
}

func (l *lint) fillRetry(r Retry) Retry {
	if !l.where.Has("retry.max") {
		r.Max = 2
	}
	if r.On == nil {
		r.On = []Class{ClassSiteTransient, ClassPreempted}
	}
	setDefault(&r.Lost, "hold")
	return r
}

func (l *lint) parseLimits(doc *resourcesTOML) Limits {
	count := func(key string, v any, defaultValue, lowest, highest int64) Range[int] {
		r := l.parseRange("resources."+key, v, wholeNumber, defaultValue, lowest, highest)
		return Range[int]{int(r.Default), int(r.Min), int(r.Max)}
	}
	size := func(key string, v any, lowest config.Size) Range[config.Size] {
		r := l.parseRange("resources."+key, v, sizeText, DefaultSize, int64(lowest), int64(maxSize))
		return Range[config.Size]{config.Size(r.Default), config.Size(r.Min), config.Size(r.Max)}
	}
	return Limits{
		Nodes:   count("nodes", doc.Nodes, 1, 1, 100_000),
		Tasks:   count("tasks", doc.Tasks, 1, 1, 10_000_000),
		Cores:   count("cores", doc.Cores, 1, 1, maxCores),
		GPUs:    count("gpus", doc.GPUs, 0, 0, 1024),
		Memory:  size("memory", doc.Memory, config.MiB),
		Scratch: size("scratch", doc.Scratch, 0),
		Network: doc.Network != nil && *doc.Network,

		NoNetwork: doc.Network != nil && !*doc.Network,
	}
}

// The most that a job can ask for.
const (
	maxCores = 4096
	maxSize  = 1024 * config.TiB
)

// openLimits lets users raise cores and memory, unless they have a max.
func (l *lint) openLimits(limits *Limits) {
	if limits.OpenCores = !l.where.Has("resources.cores.max"); limits.OpenCores {
		limits.Cores.Max = maxCores
	}
	if limits.OpenMemory = !l.where.Has("resources.memory.max"); limits.OpenMemory {
		limits.Memory.Max = maxSize
	}
}

// parseRange reads a resource: a fixed value, or a table of default, min and max. Values must be from lowest to
// highest.
func (l *lint) parseRange(
	path string, v any, read func(any) (int64, error), defaultValue, lowest, highest int64,
) Range[int64] {
	r := Range[int64]{defaultValue, defaultValue, defaultValue}
	table, isTable := v.(map[string]any)
	set := func(path string, v any, into ...*int64) {
		n, err := read(v)
		if err == nil && (n < lowest || n > highest) {
			err = fmt.Errorf("must be from %s to %s", formatBound(read, lowest), formatBound(read, highest))
		}
		if err != nil {
			l.add(path, "%v", err)
			return
		}
		for _, p := range into {
			*p = n
		}
	}

	switch {
	case v == nil:
	case !isTable:
		set(path, v, &r.Default, &r.Min, &r.Max)
	default:
		for _, key := range sortedKeys(table) {
			if !slices.Contains([]string{"default", "min", "max"}, key) {
				l.add(path+"."+key, "unknown key; allowed: default, min, max")
			}
		}
		if table["default"] == nil {
			l.add(path, "default must be set")
			return r
		}
		set(path+".default", table["default"], &r.Default, &r.Min, &r.Max)
		if table["min"] != nil {
			set(path+".min", table["min"], &r.Min)
		}
		if table["max"] != nil {
			set(path+".max", table["max"], &r.Max)
		}
		if r.Min > r.Default || r.Default > r.Max {
			l.add(path, "must have min ≤ default ≤ max")
		}
	}
	return r
}

// formatBound writes a limit in the form that read accepts: a number or a size.
func formatBound(read func(any) (int64, error), n int64) string {
	if _, err := read(n); err == nil {
		return strconv.FormatInt(n, 10)
	}
	return config.Size(n).String()
}

func wholeNumber(v any) (int64, error) {
	n, ok := v.(int64)
	if !ok {
		return 0, fmt.Errorf("must be a whole number, or a table of default, min and max")
	}
	return n, nil
}

func sizeText(v any) (int64, error) {
	s, ok := v.(string)
	if !ok {
		return 0, fmt.Errorf(`must be a size such as "2 GiB", or a table of default, min and max`)
	}
	n, err := config.ParseSize(s)
	return int64(n), err
}

// convertParameter converts one [[parameter]]. It checks only the TOML type of values; checkParameter does the rest.
func (l *lint) convertParameter(path string, doc *parameterTOML) Parameter {
	p := doc.Parameter
	setDefault(&p.Type, String)
	setDefault(&p.Group, "common")
	setDefault(&p.Multiplicity, Multiplicity{1, 1})
	if !slices.Contains(Types, p.Type) {
		return p // checkParameter reports the type; values of an unknown type cannot be converted
	}
	if doc.Default != nil {
		p.Default = l.convertDefault(path+".default", &p, doc.Default)
	}
	if doc.Example != nil {
		if values := l.convertDefault(path+".example", &p, doc.Example); len(values) == 1 {
			p.Example = &values[0]
		} else if values != nil {
			l.add(path+".example", "must be a single value")
		}
	}
	p.Min = json.Number(l.convertBound(path+".min", &p, doc.Min))
	p.Max = json.Number(l.convertBound(path+".max", &p, doc.Max))

	for i, o := range doc.Options {
		l.addOption(fmt.Sprintf("%s.options[%d]", path, i), &p, o)
	}

	p.Required = doc.Required == nil && p.Multiplicity.Min > 0 || doc.Required != nil && *doc.Required
	if doc.Default != nil {
		p.Required = false
	}
	return p
}

// addOption converts an option: a value, or a table of value and title.
func (l *lint) addOption(path string, p *Parameter, v any) {
	var o Option
	if table, isTable := v.(map[string]any); isTable {
		v = nil
		for _, key := range sortedKeys(table) {
			title, isText := table[key].(string)
			switch name := strings.ToLower(key); { // the decoder of other tables ignores the case, too
			case name == "value":
				v = table[key]
			case name != "title":
				l.add(path+"."+key, "unknown key; allowed: value, title")
			case !isText:
				l.add(path+"."+key, "must be a string")
			default:
				o.Title = title
			}
		}
		if v == nil {
			l.add(path, "value must be set")
			return
		}
		path += ".value"
	}

	var err error
	o.Value, err = l.scalarText(path, p.Type, v)
	if s, ok := v.(string); ok && p.Verbatim {
		o.Value, err = s, nil
	}
	if err != nil {
		l.add(path, "%v", err)
	}
	p.Options = append(p.Options, o)
}

// convertDefault converts the default of a parameter. It is one value, or a list if the parameter is an array or has
// several values.
func (l *lint) convertDefault(path string, p *Parameter, v any) []string {
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}

	texts := make([]string, 0, len(list))
	for i, element := range list {
		key := path
		if isList {
			key = fmt.Sprintf("%s[%d]", path, i)
		}
		text, err := l.scalarText(key, p.Type, element)
		if s, ok := element.(string); ok && (p.isArray() || p.Verbatim) {
			text, err = s, nil
		}
		if err != nil {
			l.add(path, "%v", err)
			return nil
		}
		texts = append(texts, text)
	}

	switch {
	case isList && p.isArray() && !p.Multiplicity.Many():
		return []string{strings.Join(texts, " ")}
	case isList && !p.Multiplicity.Many():
		l.add(path, "must be a single value, because multiplicity is %s", p.Multiplicity)
	}
	return texts
}

func (l *lint) convertBound(path string, p *Parameter, v any) string {
	if v == nil {
		return ""
	}
	if !p.Type.Numeric() {
		l.add(path, "is only supported for numbers; the type is %s", p.Type)
		return ""
	}
	text, err := l.scalarText(path, p.Type, v)
	if err == nil {
		text, err = (&Parameter{Type: p.Type}).readElement(text)
	}
	if err != nil {
		l.add(path, "%v", err)
		return ""
	}
	return text
}

// scalarText converts a TOML value to text. It returns an error if the value does not have the type t.
func (l *lint) scalarText(path string, t Type, v any) (string, error) {
	switch v := v.(type) {
	case string:
		if t.Textual() {
			return v, nil
		}
	case bool:
		if t == Boolean {
			return strconv.FormatBool(v), nil
		}
	case int64:
		if t.Numeric() {
			return strconv.FormatInt(v, 10), nil
		}
	case float64:
		if written, ok := l.where.Text(path); ok && t.Numeric() { // v has only 17 digits
			return strings.ReplaceAll(written, "_", ""), nil
		}
	}
	if t.Textual() {
		return "", fmt.Errorf("must be a value of type %s, in quotes", t)
	}
	return "", fmt.Errorf("must be a value of type %s", t)
}

func newInput(doc *inputTOML) Input {
	in := doc.Input
	setDefault(&in.Usage, "Main")
	setDefault(&in.Multiplicity, Multiplicity{1, 1})
	if in.File == "" {
		in.File = in.Name
		if in.Multiplicity.Many() {
			in.File += "/"
		}
	}
	if in.From == nil {
		in.From = []Source{FromUpload, FromURL, FromJob}
	}
	in.Required = doc.Required == nil && in.Multiplicity.Min > 0 || doc.Required != nil && *doc.Required
	if in.Default != "" {
		in.Required = false
	}
	return in
}

// convertContentTypes converts the content_type of an input: a list, or one string as for an output.
func (l *lint) convertContentTypes(path string, v any) []string {
	if v == nil {
		return nil
	}
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}

	types := []string{}
	for _, element := range list {
		text, isString := element.(string)
		if !isString {
			l.add(path, `must be a string such as "image/fits", or an array of strings`)
			return nil
		}
		types = append(types, text)
	}
	return types
}

// convertCommand converts run.command, a list of strings, lists of strings and tables.
func (l *lint) convertCommand(list []any) []Element {
	var elements []Element
	for i, v := range list {
		path := fmt.Sprintf("run.command[%d]", i)
		switch v := v.(type) {
		case string:
			elements = append(elements, Element{List: []string{v}})
		case []any:
			elements = append(elements, l.convertList(path, v))
		case map[string]any:
			elements = append(elements, l.convertConditional(path, v))
		default:
			l.add(path, "must be a string or a list of strings, or a table of when and arguments")
		}
	}
	return elements
}

func (l *lint) convertList(path string, list []any) Element {
	e := Element{IsList: true}
	for i, v := range list {
		s, ok := v.(string)
		if !ok {
			l.add(fmt.Sprintf("%s[%d]", path, i), "must be a string")
		}
		e.List = append(e.List, s)
	}
	return e
}

// convertConditional converts arguments that depend on a boolean parameter.
func (l *lint) convertConditional(path string, table map[string]any) Element {
	list, isList := table["arguments"].([]any)
	e := l.convertList(path+".arguments", list)
	e.When, _ = table["when"].(string)
	if !isList || e.When == "" || len(table) != 2 {
		l.add(path, `must have the form { when = "PARAMETER", arguments = ["--flag"] }`)
	}
	return e
}
