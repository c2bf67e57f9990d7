package definition

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// Programs of level 1 round a float to 32 bits, and write numbers from a million with an exponent. This file
// has all that depends on that.

// firstSpelling returns a checked value as those programs write it.
func (p *Parameter) firstSpelling(v string) string {
	if !p.Type.isReal() {
		return v
	}
	var words []string
	for _, n := range numbersOf(v) {
		words = append(words, strconv.FormatFloat(n.Float(p.Type.bits()), 'g', -1, p.Type.bits()))
	}
	return strings.Join(words, " ")
}

// keepExponents returns a checked value in the first spelling where it was typed with an exponent. So a repeated job
// keeps its text, and old agents can run it.
func (p *Parameter) keepExponents(typed, v string) string {
	typedWords, words := strings.Fields(typed), strings.Fields(v)
	if !p.Type.isReal() || len(p.Options) > 0 || len(typedWords) != len(words) {
		return v
	}
	for i, word := range words {
		if first := p.firstSpelling(word); exponentPattern.MatchString(typedWords[i]) && p.same(first, word) {
			words[i] = first
		}
	}
	return strings.Join(words, " ")
}

// InFirstSpelling returns checked values as the first release stored them. It does not round: such a value stays.
func (p *Parameter) InFirstSpelling(values []string) []string {
	values = slices.Clone(values)
	for i, v := range values {
		if first := p.firstSpelling(v); p.same(first, v) && !p.Verbatim {
			values[i] = first
		}
	}
	return values
}

// WithFirstSpelling returns a copy of a definition that a program of level 1 has published. Its defaults, limits
// and options are those that its jobs have always had.
func (d *Definition) WithFirstSpelling() *Definition {
	old := *d
	old.Parameters = slices.Clone(d.Parameters)
	for i := range old.Parameters {
		p := &old.Parameters[i]
		p.Min, p.Max = json.Number(p.firstSpelling(p.Min.String())), json.Number(p.firstSpelling(p.Max.String()))
		p.Default, p.Options = slices.Clone(p.Default), slices.Clone(p.Options)
		for j, v := range p.Default {
			p.Default[j] = p.firstSpelling(v)
		}
		for j, o := range p.Options {
			p.Options[j].Value = p.firstSpelling(o.Value)
		}
	}
	old.FirstSpelling = true
	return &old
}

// ValuesLevel returns the lowest level of an agent that passes the values of a job to the code correctly. A default may
// arrive in another spelling of the same number.
func (d *Definition) ValuesLevel(values Values) int {
	hasYAML := slices.ContainsFunc(d.Config, func(c ConfigFile) bool { return c.Style == YAML })
	for v := range values.All() {
		p := d.ParameterOfValue(v.Name)
		for _, text := range v.Values {
			first := p.firstSpelling(text)
			switch {
			case v.Default && d.FirstSpelling:
			case first != text && (!v.Default || !p.same(first, text)),
				p.Type.isReal() && (strings.Contains(text, "Inf") || hasYAML && exponentWithoutPoint.MatchString(first)),
				p.isSouthern(text) && d.beginsArgument(p):
				return LevelSecondRelease
			}
		}
	}
	return LevelFirstRelease
}

var (
	exponentPattern      = lazyregexp.New(`[0-9.][eE][+-]?[0-9]`)
	exponentWithoutPoint = lazyregexp.New(`(^| )-?[0-9]e`)

	firstDuration = lazyregexp.New(`^(0|([0-9]+(d|h|ms|m|us|ns|s))+)$`)
	firstSize     = lazyregexp.New(`^(0|[0-9]+(\.[0-9]{1,9})? ?(?i:([kmgt]i?)?b))$`)
	firstNumbers  = lazyregexp.New(`^\s*([+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?(\s+|$))*$`)
	firstWholes   = lazyregexp.New(`^\s*([+-]?[0-9]+(\s+|$))*$`)
	firstBooleans = lazyregexp.New(`^\s*((?i:true|t|1|false|f|0)(\s+|$))*$`)
)

// checkSpellings finds sizes and durations that programs of level 1 cannot read.
func (l *lint) checkSpellings(d *Definition) {
	check := func(first *lazyregexp.Regexp, key string, parts ...string) {
		for _, part := range parts {
			if text, ok := l.where.Text(key + part); ok && !first.MatchString(text) {
				d.NewSpellings = true
			}
		}
	}
	check(firstDuration, "duration", ".default", ".max")
	check(firstDuration, "retention", ".default", ".max")
	check(firstSize, "resources.memory", "", ".default", ".min", ".max")
	check(firstSize, "resources.scratch", "", ".default", ".min", ".max")
	for i, in := range d.Inputs {
		check(firstSize, fmt.Sprintf("input[%d].max_size", i), "")
		if in.ParseReference(in.Default).Ref != in.Default {
			d.NewSpellings = true
		}
	}
	d.NewSpellings = d.NewSpellings || l.newSpellings
}

// noteSpelling records whether programs of level 1 can read a default or an option.
func (l *lint) noteSpelling(p *Parameter, written, checked string) {
	first := map[Type]*lazyregexp.Regexp{
		Boolean: firstBooleans, Int: firstWholes, Long: firstWholes, Float: firstNumbers, Double: firstNumbers,
	}[p.Type]
	if first == nil && written != checked || first != nil && !first.MatchString(written) {
		l.newSpellings = true
	}
}
