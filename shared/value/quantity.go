package value

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"consort/shared/lazyregexp"
	"consort/shared/units"
	"consort/shared/usertext"
)

// quantityPattern matches a number that is followed by a unit.
var quantityPattern = lazyregexp.New(`^([+-]?[0-9.,]*[0-9.](?:[eEdD][+-]?[0-9]+)?) ?([\pL°'"%].*)$`)

// WithoutUnit returns a number without the unit that follows it. No unit is converted: another one is an error.
func WithoutUnit(text, unit string) (string, error) {
	text = plainNumbers(text)
	if _, err := ParseNumber(text); err == nil {
		return text, nil
	}
	if number, rest, found := strings.Cut(text, " "); found && unit != "" && units.Same(rest, plainNumbers(unit)) {
		return number, nil // a unit can begin with a factor
	}
	m := quantityPattern.FindStringSubmatch(text)
	if m == nil {
		return text, nil
	}
	if units.Same(m[2], plainNumbers(unit)) {
		return m[1], nil
	}
	return "", wrongUnit(m[2], unit)
}

func wrongUnit(given, unit string) error {
	if unit == "" {
		return fmt.Errorf("must be a number without %.40q; the parameter has no unit", given)
	}
	return fmt.Errorf("must be a number in %s, not in %.40q; units are not converted", unit, given)
}

var rangePattern = lazyregexp.New(`^([0-9.]*[0-9])-([0-9.]*[0-9](?: .*)?)$`)

// WithoutDash returns an interval that is written as in a paper, 0.3–30, with a blank between its limits.
func WithoutDash(text string) string {
	return rangePattern.ReplaceAllString(usertext.Plain(text), "$1 $2")
}

// SplitList returns the elements of an array: "1 2", "1, 2", "[1.5,2]", "(1; 2)", "1 2 deg". It removes the unit.
func SplitList(text, unit string) ([]string, error) {
	text = plainNumbers(text)
	for _, pair := range []string{"[]", "()", "{}"} {
		if len(text) >= 2 && text[0] == pair[0] && text[len(text)-1] == pair[1] {
			text = text[1 : len(text)-1]
		}
	}
	if emptyElement.MatchString(text) {
		return nil, errors.New("has an empty value between two separators")
	}

	var all []string
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return unicode.IsSpace(r) || r == ';' }) {
		if word = strings.Trim(word, ","); commaPattern.MatchString(word) {
			return nil, errors.New("must use decimal points, with spaces between the numbers, such as 1.5 2.5")
		}
		if word == "" || len(all) > 0 && units.Same(word, plainNumbers(unit)) {
			continue
		}
		all = append(all, strings.Split(word, ",")...)
	}
	return all, nil
}

var emptyElement = lazyregexp.New(`(^|[,;])\s*[,;]`)
