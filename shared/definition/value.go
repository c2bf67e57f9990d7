package definition

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxValue is the maximum length of one value of a parameter, in bytes.
const MaxValue = 64 << 10

// Type is the type of a parameter.
type Type string

// The types of parameters: those of VOTable, and string and uri.
const (
	Boolean Type = "boolean"
	Int     Type = "int"  // 32 bits
	Long    Type = "long" // 64 bits
	Float   Type = "float"
	Double  Type = "double"
	String  Type = "string"
	URI     Type = "uri"
)

// Types lists all types.
var Types = []Type{Boolean, Int, Long, Float, Double, String, URI}

// Numeric reports whether values are numbers.
func (t Type) Numeric() bool { return t == Int || t == Long || t == Float || t == Double }

// Textual reports whether values are text.
func (t Type) Textual() bool { return t == String || t == URI }

// canonical checks a single value and returns its stored form: numbers without leading zeros or plus sign, booleans as
// true or false.
func (t Type) canonical(s string) (string, error) {
	if t.Textual() {
		return s, checkText(t, s)
	}
	s = strings.TrimSpace(s)
	switch t {
	case Boolean:
		return canonicalBoolean(s)
	case Int:
		return canonicalInteger(s, 32)
	case Long:
		return canonicalInteger(s, 64)
	case Float:
		return canonicalReal(s, 32)
	}
	return canonicalReal(s, 64)
}

func canonicalBoolean(s string) (string, error) {
	switch strings.ToLower(s) {
	case "true", "t", "1":
		return "true", nil
	case "false", "f", "0":
		return "false", nil
	}
	return "", fmt.Errorf("must be true or false")
}

func canonicalInteger(s string, bits int) (string, error) {
	n, err := strconv.ParseInt(s, 10, bits)
	if err != nil {
		return "", fmt.Errorf("must be a whole number of at most %d bits", bits)
	}
	return strconv.FormatInt(n, 10), nil
}

var realPattern = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?$`)

func canonicalReal(s string, bits int) (string, error) {
	v, err := strconv.ParseFloat(s, bits)
	if realPattern.MatchString(strings.Replace(s, ",", ".", 1)) && strings.Contains(s, ",") {
		return "", fmt.Errorf("must have a point instead of the comma, such as 2.5")
	}
	if err != nil || math.IsInf(v, 0) || !realPattern.MatchString(s) {
		return "", fmt.Errorf("must be a number, such as 1.5 or 2e-3")
	}
	return strconv.FormatFloat(v, 'g', -1, bits), nil
}

// checkText refuses characters that are not allowed in XML 1.0, because UWS documents contain all values.
func checkText(t Type, s string) error {
	if len(s) > MaxValue {
		return fmt.Errorf("must not be longer than %d bytes", MaxValue)
	}
	if !utf8.ValidString(s) {
		return fmt.Errorf("must be UTF-8 text")
	}
	for _, r := range s {
		if r < 0x20 && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF {
			return fmt.Errorf("must not contain the control character U+%04X", r)
		}
	}
	if t == URI {
		return checkURI(s)
	}
	return nil
}

func checkURI(s string) error {
	u, err := url.Parse(s)
	if err != nil || u.Scheme == "" || strings.ContainsAny(s, " \t\r\n<>\"{}|\\^`") {
		return fmt.Errorf(`must be a URI with a scheme, such as "https://example.org/x"`)
	}
	return nil
}

// check checks one value against all constraints of the parameter and returns its canonical form.
func (p *Parameter) check(s string) (string, error) {
	v, err := p.canonical(s)
	if err != nil {
		return "", err
	}
	if err := p.checkLimits(v); err != nil {
		return "", err
	}
	if len(p.Options) > 0 && !p.hasOption(v) {
		return "", fmt.Errorf("must be one of %s", p.optionList())
	}
	if p.MaxLength > 0 && utf8.RuneCountInString(v) > p.MaxLength {
		return "", fmt.Errorf("must not be longer than %d characters", p.MaxLength)
	}
	if p.Pattern == "" {
		return v, nil
	}
	re, err := compileWhole(p.Pattern)
	if err != nil {
		return "", err
	}
	if !re.MatchString(v) {
		return "", fmt.Errorf("must match the pattern %s", p.Pattern)
	}
	return v, nil
}

// compileWhole compiles a pattern that must match the whole text.
func compileWhole(pattern string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(pattern); err != nil { // "a)(b" is invalid, but would be valid within parentheses
		return nil, err
	}
	return regexp.Compile(`^(?:` + pattern + `)$`)
}

// canonical checks the type of a value and returns its canonical form. The value of an array parameter is a list of
// values separated by spaces.
func (p *Parameter) canonical(s string) (string, error) {
	if !p.isArray() {
		return p.Type.canonical(s)
	}
	if len(s) > MaxValue {
		return "", fmt.Errorf("must not be longer than %d bytes", MaxValue)
	}

	words := strings.Fields(s)
	for i, w := range words {
		v, err := p.Type.canonical(w)
		if err != nil {
			return "", fmt.Errorf("element %d %w", i+1, err)
		}
		words[i] = v
	}

	size, fixed := arrayLength(p.ArraySize)
	if len(words) == 0 || fixed && len(words) != size || !fixed && size > 0 && len(words) > size {
		return "", fmt.Errorf("must be values separated by spaces; their number must match arraysize %q", p.ArraySize)
	}
	return strings.Join(words, " "), nil
}

// isArray reports whether a value is a list. For text, arraysize is only the number of characters.
func (p *Parameter) isArray() bool {
	return p.ArraySize != "" && p.ArraySize != "1" && !p.Type.Textual()
}

var arraySizePattern = regexp.MustCompile(`^([1-9][0-9]{0,4}x)*([1-9][0-9]{0,4}|([1-9][0-9]{0,4})?\*)$`)

// arrayLength returns the number of elements for a VOTable arraysize. If the number is not fixed, n is the maximum, or
// 0 if there is none.
func arrayLength(arraysize string) (n int, fixed bool) {
	n, fixed = 1, true
	for dim := range strings.SplitSeq(arraysize, "x") {
		if digits, variable := strings.CutSuffix(dim, "*"); variable {
			fixed = false
			if digits == "" {
				return 0, false
			}
			dim = digits
		}
		length, err := strconv.Atoi(dim)
		if err != nil {
			return 0, false
		}
		n = min(n*length, 1<<30)
	}
	return n, fixed
}

func (p *Parameter) checkLimits(v string) error {
	if !p.Type.Numeric() || p.Min == "" && p.Max == "" {
		return nil
	}
	for word := range strings.FieldsSeq(v) {
		if p.Min != "" && p.Type.compare(word, p.Min.String()) < 0 {
			return fmt.Errorf("must be at least %s", p.Min)
		}
		if p.Max != "" && p.Type.compare(word, p.Max.String()) > 0 {
			return fmt.Errorf("must be at most %s", p.Max)
		}
	}
	return nil
}

// compare compares two canonical numbers of the type.
func (t Type) compare(a, b string) int {
	if t == Int || t == Long {
		x, _ := strconv.ParseInt(a, 10, 64)
		y, _ := strconv.ParseInt(b, 10, 64)
		return cmp.Compare(x, y)
	}
	x, _ := strconv.ParseFloat(a, 64)
	y, _ := strconv.ParseFloat(b, 64)
	return cmp.Compare(x, y)
}

func (p *Parameter) hasOption(v string) bool {
	for _, o := range p.Options {
		if o.Value == v {
			return true
		}
	}
	return false
}

func (p *Parameter) optionList() string {
	names := make([]string, len(p.Options))
	for i, o := range p.Options {
		names[i] = o.Value
	}
	return strings.Join(names, ", ")
}

// Contains reports whether checked values of the parameter include the one that a user wrote as text.
func (p *Parameter) Contains(values []string, text string) bool {
	wanted, err := p.check(text)
	return err == nil && slices.Contains(values, wanted)
}
