package definition

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// The first release has stored each float with 32 bits, and numbers from a million with an exponent. This file has all
// that depends on that.

// firstSpelling returns a checked value as that release has stored it.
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
// keeps its text.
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

// WithFirstSpelling returns a copy of a definition that the first release has published. Its defaults, limits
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
	return &old
}

var exponentPattern = lazyregexp.New(`[0-9.][eE][+-]?[0-9]`)
