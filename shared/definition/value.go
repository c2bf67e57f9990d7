package definition

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"consort/shared/lazyregexp"
	"consort/shared/units"
	"consort/shared/usertext"
	"consort/shared/value"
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

func (t Type) isReal() bool { return t == Float || t == Double }

// bits returns the size of a number of the type.
func (t Type) bits() int {
	if t == Int || t == Float {
		return 32
	}
	return 64
}

// canonical reads a single boolean or number, and returns its stored form. A number keeps all its digits, also a float.
func (t Type) canonical(s string) (string, error) {
	if t == Boolean {
		b, err := value.ParseBoolean(s)
		return strconv.FormatBool(b), err
	}
	if !t.isReal() {
		n, err := value.ParseWhole(s, t.bits())
		return strconv.FormatInt(n, 10), err
	}
	n, err := value.ParseNumber(s)
	if err == nil && !n.IsInfinite() && math.IsInf(n.Float(t.bits()), 0) {
		err = fmt.Errorf("must be a number that fits into %d bits", t.bits())
	}
	return n.String(), err
}

// numbersOf returns the numbers of a checked value.
func numbersOf(v string) []value.Number {
	var all []value.Number
	for word := range strings.FieldsSeq(v) {
		n, _ := value.ParseNumber(word)
		all = append(all, n)
	}
	return all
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
	if t != URI {
		return nil
	}
	uri, err := value.ParseURI(s)
	if err == nil && uri != s && strings.ContainsAny(s, " \t\r\n<>\"{}|\\^`") {
		err = fmt.Errorf("must be written as %s", clip(uri))
	}
	return err
}

// check reads a value as a user has typed it, checks it against all constraints, and returns its stored form.
func (p *Parameter) check(format int, s string) (string, error) {
	if format < 2 && p.Type == String && p.checkStoredText(s) == nil && !p.wouldBeMisread(s) {
		return s, nil // the code may depend on its spelling
	}
	v, err := p.read(s)
	if err == nil {
		v, err = p.constrain(v)
	}
	if err == nil {
		if format < 2 {
			return p.keepExponents(s, v), nil
		}
		if err = p.checkXType(v); err == nil && p.Verbatim {
			return p.asSent(s, v), nil
		} else if err == nil {
			return v, nil
		}
	}
	// An option or a pattern can demand blanks or another spelling. Format 1 does not enforce the xtype.
	if p.Type.Textual() && p.checkStoredText(s) == nil && (format < 2 || p.checkXType(s) == nil) {
		return s, nil
	}
	return "", err
}

// checkStored checks a value that check has returned, perhaps in an older program, and keeps its spelling.
func (p *Parameter) checkStored(s string) (string, error) {
	if p.Type.Textual() {
		return s, p.checkStoredText(s)
	}
	if p.Verbatim {
		return p.check(Format, s)
	}
	v, err := p.check(1, s)
	if err == nil && p.Type.isReal() && storedNumbers.MatchString(s) {
		return s, nil
	}
	return v, err
}

const storedNumber = `-?(0|[1-9][0-9]*)(\.[0-9]+)?(e[+-][0-9]+)?`

var storedNumbers = lazyregexp.New(`^` + storedNumber + `( ` + storedNumber + `)*$`)

func (p *Parameter) checkStoredText(s string) error {
	if err := checkText(p.Type, s); err != nil {
		return err
	}
	_, err := p.constrain(s)
	return err
}

// read checks the type of a value and returns its standard spelling. Free text stays as it is.
func (p *Parameter) read(s string) (v string, err error) {
	if err := checkText(String, s); err != nil {
		return "", err
	}
	switch parse := xtypes[p.XType].parse; {
	case !p.Type.Textual():
		return p.readList(s)
	case p.hasOption(s):
		return s, nil
	case p.Type == URI:
		v, err = value.ParseURI(s)
	case parse != nil:
		v, err = parse(s)
	case len(p.Options) > 0 || p.Pattern != "":
		v = cmp.Or(usertext.Trim(s), s)
		if plain := usertext.Plain(s); p.checkStoredText(v) != nil && p.checkStoredText(plain) == nil {
			v = plain
		}
	default:
		return s, nil
	}
	return v, cmp.Or(err, checkText(p.Type, v))
}

// constrain checks a value against limits, options, length and pattern. It returns a number as its option spells it.
func (p *Parameter) constrain(v string) (string, error) {
	v, err := p.limit(v)
	if err != nil {
		return "", err
	}
	if len(p.Options) > 0 {
		return p.chooseOption(v)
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

// readList reads booleans or numbers. The stored value of an array parameter is a list with spaces between its values.
func (p *Parameter) readList(s string) (string, error) {
	if p.Type.Numeric() && (p.isOnSky() || units.Same(p.Unit, "deg")) && value.LooksSexagesimal(s) {
		return "", errSexagesimal
	}
	if !p.isArray() {
		return p.readElement(s)
	}

	if p.XType == "interval" {
		s = value.WithoutDash(s)
	}
	words, err := value.SplitList(s, p.Unit)
	if err != nil {
		return "", err
	}
	for i, w := range words {
		if words[i], err = p.readElement(w); err != nil {
			return "", fmt.Errorf("element %d %w", i+1, err)
		}
	}

	size, fixed := arrayLength(p.ArraySize)
	if len(words) == 0 || fixed && len(words) != size || !fixed && size > 0 && len(words) > size {
		return "", fmt.Errorf("must be values separated by spaces; their number must match arraysize %q", p.ArraySize)
	}
	return strings.Join(words, " "), nil
}

func (p *Parameter) readElement(s string) (v string, err error) {
	if p.Type.Numeric() {
		if s, err = value.WithoutUnit(s, p.Unit); err != nil {
			return "", err
		}
	}
	if v, err = p.Type.canonical(s); err == nil && strings.HasSuffix(v, "Inf") && p.XType != "interval" {
		return "", errors.New("must be a finite number")
	}
	return v, err
}

// isArray reports whether a value is a list. For text, arraysize is only the number of characters.
func (p *Parameter) isArray() bool {
	return p.ArraySize != "" && p.ArraySize != "1" && !p.Type.Textual()
}

var arraySizePattern = lazyregexp.New(`^([1-9][0-9]{0,4}x)*([1-9][0-9]{0,4}|([1-9][0-9]{0,4})?\*)$`)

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

// limit checks numbers against min and max. A float that 32 bits cannot distinguish from a limit becomes that limit.
func (p *Parameter) limit(v string) (string, error) {
	if !p.Type.Numeric() || p.Min == "" && p.Max == "" {
		return v, nil
	}
	words := strings.Fields(v)
	for i, word := range words {
		limit, problem := "", ""
		if p.Min != "" && compareNumbers(word, p.Min.String()) < 0 {
			limit, problem = p.Min.String(), "at least"
		} else if p.Max != "" && compareNumbers(word, p.Max.String()) > 0 {
			limit, problem = p.Max.String(), "at most"
		} else {
			continue
		}
		if p.firstSpelling(word) != p.firstSpelling(limit) {
			return "", fmt.Errorf("must be %s %s", problem, limit)
		}
		words[i] = limit
	}
	return strings.Join(words, " "), nil
}

// compareNumbers compares two checked numbers.
func compareNumbers(a, b string) int { return numbersOf(a)[0].Compare(numbersOf(b)[0]) }

// same reports whether two checked values are the same, whatever their spelling.
func (p *Parameter) same(a, b string) bool {
	return a == b || !p.plainlyDiffer(a, b) &&
		(p.Verbatim && p.Standard(a) == p.Standard(b) || p.Type.isReal() && slices.Equal(numbersOf(a), numbersOf(b)))
}

// Same reports whether two lists of checked values are the same, whatever their spelling.
func (p *Parameter) Same(a, b []string) bool { return slices.EqualFunc(a, b, p.same) }

// chooseOption returns the option that a value names. The type decides how many digits count.
func (p *Parameter) chooseOption(v string) (string, error) {
	if p.hasOption(v) {
		return v, nil
	}
	if p.Type.isReal() || p.Verbatim {
		first := p.firstSpelling(v)
		for _, o := range p.Options {
			if p.plainlyDiffer(o.Value, v) {
				continue
			}
			if p.Type.isReal() && p.firstSpelling(o.Value) == first || p.Verbatim && p.same(o.Value, v) {
				return o.Value, nil
			}
		}
	}
	return "", fmt.Errorf("must be one of %s", p.optionList())
}

// plainlyDiffer reports whether two checked values are different single numbers. It is much quicker than same.
func (p *Parameter) plainlyDiffer(a, b string) bool {
	if !p.Type.Numeric() {
		return false
	}
	x, errA := strconv.ParseFloat(a, p.Type.bits())
	y, errB := strconv.ParseFloat(b, p.Type.bits())
	return errA == nil && errB == nil && x != y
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
	var names []string
	for _, o := range p.Options[:min(len(p.Options), maxListedNames)] {
		names = append(names, clip(o.Value))
	}
	if more := len(p.Options) - len(names); more > 0 {
		names = append(names, fmt.Sprint("and ", more, " more"))
	}
	return strings.Join(names, ", ")
}

// Contains reports whether checked values of the parameter include the one that a user wrote as text.
func (p *Parameter) Contains(values []string, text string) bool {
	wanted, err := p.check(1, text)
	return slices.Contains(values, text) ||
		err == nil && slices.ContainsFunc(values, func(v string) bool { return p.same(v, wanted) })
}
