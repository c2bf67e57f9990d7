package definition

import (
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/value"
)

// This file has the key "verbatim": the code gets a number or boolean as it was sent.

var (
	plainNumber  = lazyregexp.New(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eEdD][+-]?[0-9]+)?$`)
	plainBoolean = lazyregexp.New(`^[A-Za-z01.]+$`)
)

// asSent returns the text that gave a checked value v. It returns v for spellings that only Consort reads, such as
// "3 keV" and "1 000".
func (p *Parameter) asSent(sent, v string) string {
	plain := plainNumber
	if p.Type == Boolean {
		plain = plainBoolean
	}
	words := strings.Fields(usertext.Trim(sent))
	isSpecial := func(word string) bool { return !plain.MatchString(word) }
	if len(words) != len(strings.Fields(v)) || slices.ContainsFunc(words, isSpecial) {
		return v
	}
	return strings.Join(words, " ")
}

// Standard returns a checked value as it would be without "verbatim", for formats that have a syntax of their own.
func (p *Parameter) Standard(v string) string {
	if !p.Verbatim {
		return v
	}
	if standard, err := p.readList(v); err == nil {
		return standard
	}
	return v
}

// booleanPairs are the words for true and false that belong together.
var booleanPairs = [][2]string{{"yes", "no"}, {"y", "n"}, {"on", "off"}, {"t", "f"}, {"1", "0"}, {".true.", ".false."}}

// BooleanWords returns what a form sends for true and for false. With "verbatim", they are spelled like the default.
func (p *Parameter) BooleanWords() (yes, no string) {
	pair := [2]string{"true", "false"}
	if !p.Verbatim || len(p.Default) == 0 {
		return pair[0], pair[1]
	}
	usual := p.Default[0]
	for _, other := range booleanPairs {
		if slices.Contains(other[:], strings.ToLower(usual)) {
			pair = other
		}
	}
	for i, word := range pair {
		if usual == strings.ToUpper(usual) {
			pair[i] = strings.ToUpper(word)
		} else if usual != strings.ToLower(usual) {
			pair[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return pair[0], pair[1]
}

// isTrue reports whether a checked boolean is true.
func isTrue(v string) bool {
	b, _ := value.ParseBoolean(v)
	return b
}
