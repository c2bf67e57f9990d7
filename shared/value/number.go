// Package value reads single values as people type them and as papers print them: numbers, booleans, times, angles
// and the shapes of DALI. Each function returns one standard spelling, and reads that spelling again unchanged.
//
// Errors complete a sentence that begins with the name of the field: "must be a number". Package config has sizes and
// durations, and package definition applies these readers to the parameters of a code.
package value

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// Number is a decimal number with all its digits. The zero value is 0.
type Number struct {
	negative bool
	infinite bool
	digits   string // without zeros at both ends; empty for 0
	exponent int    // of the first digit
}

// maxExponent is far beyond every type of a parameter. It limits the length of a number without an exponent.
const maxExponent = 9999

var (
	errNumber = errors.New("must be a number, such as 1.5 or 2e-3")
	errComma  = errors.New("must use a decimal point instead of a comma, such as 2.5, and no thousands separators")

	numberPattern = lazyregexp.New(`^([+-]?)([0-9]*)(?:\.([0-9]*))?(?:[eEdD]([+-]?[0-9]+))?$`)
	// commaPattern matches a decimal comma, and commas between thousands.
	commaPattern = lazyregexp.New(`^[+-]?([0-9]*,[0-9]+|[0-9]{1,3}(,[0-9]{3})+(\.[0-9]*)?|` +
		`[0-9]{1,3}(\.[0-9]{3})+,[0-9]+)([eEdD][+-]?[0-9]+)?$`)
	groupsPattern = lazyregexp.New(`^[+-]?[0-9]{1,3}([ _'][0-9]{3})+(\.[0-9]*)?$`)
	// powerPattern matches the powers of ten of papers: 1.5×10^-3, 1.5 x 10^{-3}, 10**3.
	powerPattern = lazyregexp.New(`(^[+-]?|([0-9.]) ?[×x*·] ?)10(?:\^|\*\*)[{(]?([+-]?[0-9]+)[})]?`)

	// flatPower is a power whose exponent was lowered by copying it from a PDF file. Only its sign shows where it begins.
	flatPower = lazyregexp.New(`(× ?)10([+-][0-9])`)
	// markOverPoint is the unit of an angle that journals print above the decimal point: 12.°5, 17s.3.
	markOverPoint = lazyregexp.New(`([0-9])(?:\.([°'"s])|([°'"s])\.)([0-9]+)`)

	raisedPattern = lazyregexp.New(`10[⁺⁻]?[⁰¹²³⁴⁵⁶⁷⁸⁹]+`)
	lowered       = strings.NewReplacer(
		"⁺", "+", "⁻", "-", "⁰", "0", "¹", "1", "²", "2", "³", "3", "⁴", "4", "⁵", "5", "⁶", "6", "⁷", "7", "⁸", "8",
		"⁹", "9",
	)
	withoutGroups = strings.NewReplacer(" ", "", "_", "", "'", "")
)

// ParseNumber reads a number: 1.5, 2e-3, 1D-3, −5.4, 1.5×10⁻³, 1 000 000, or +Inf.
func ParseNumber(text string) (Number, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	if whole != "" && strings.Trim(whole, digits) == "" && strings.Trim(fraction, digits) == "" { // the most common form
		return newNumber("", whole, fraction, "")
	}
	text = plainNumbers(text)
	if strings.ContainsAny(text, " _'") && groupsPattern.MatchString(text) {
		text = withoutGroups.Replace(text)
	}
	switch strings.ToLower(text) {
	case "inf", "+inf", "infinity", "+infinity", "∞", "+∞":
		return Number{infinite: true}, nil
	case "-inf", "-infinity", "-∞":
		return Number{infinite: true, negative: true}, nil
	}

	m := numberPattern.FindStringSubmatch(text)
	switch {
	case m == nil && commaPattern.MatchString(text):
		return Number{}, errComma
	case m == nil || m[2]+m[3] == "":
		return Number{}, errNumber
	}
	return newNumber(m[1], m[2], m[3], m[4])
}

const digits = "0123456789"

// newNumber returns the number with the parts of numberPattern.
func newNumber(sign, whole, fraction, exponent string) (Number, error) {
	significant := strings.TrimLeft(whole+fraction, "0")
	n := Number{negative: sign == "-", digits: strings.TrimRight(significant, "0")}
	if n.digits == "" {
		return n, nil
	}
	power, err := strconv.ParseInt(cmp.Or(exponent, "0"), 10, 32)
	n.exponent = int(power) + len(significant) - len(fraction) - 1
	if err != nil || max(n.exponent, -n.exponent) > maxExponent {
		return Number{}, fmt.Errorf("must have an exponent from -%d to %d", maxExponent, maxExponent)
	}
	return n, nil
}

// plainNumbers replaces the characters and the powers of ten of papers.
func plainNumbers(text string) string {
	if strings.Trim(text, digits+".eE+-") == "" { // as programs write them; a large table has millions
		return text
	}
	text = markOverPoint.ReplaceAllString(usertext.Plain(text), "$1.$4$2$3")
	if !strings.Contains(text, "10") {
		return text
	}
	text = flatPower.ReplaceAllString(text, "${1}10^$2")
	text = raisedPattern.ReplaceAllStringFunc(text, func(s string) string { return "10^" + lowered.Replace(s[2:]) })
	return powerPattern.ReplaceAllStringFunc(text, func(s string) string {
		m := powerPattern.FindStringSubmatch(s)
		return cmp.Or(m[2], m[1]+"1") + "e" + m[3]
	})
}

// IsInfinite reports whether n is +Inf or -Inf.
func (n Number) IsInfinite() bool { return n.infinite }

// String returns n with all its digits, as Python prints a float but without ".0": 2460000.5, 0.001, 1e-05, 3e+16.
func (n Number) String() string {
	sign := ""
	if n.negative {
		sign = "-"
	}
	whole := n.exponent + 1 // digits before the point
	switch {
	case n.infinite:
		return cmp.Or(sign, "+") + "Inf"
	case n.digits == "":
		return sign + "0"
	case n.exponent < -4 || n.exponent >= max(16, len(n.digits)):
		return fmt.Sprintf("%s%se%+03d", sign, strings.TrimSuffix(n.digits[:1]+"."+n.digits[1:], "."), n.exponent)
	case whole <= 0:
		return sign + "0." + strings.Repeat("0", -whole) + n.digits
	case whole >= len(n.digits):
		return sign + n.digits + strings.Repeat("0", whole-len(n.digits))
	}
	return sign + n.digits[:whole] + "." + n.digits[whole:]
}

// Float returns the nearest number of 32 or 64 bits. It is infinite if n is too large for them.
func (n Number) Float(bits int) float64 {
	f, _ := strconv.ParseFloat(n.String(), bits)
	return f
}

// Whole returns n as an integer of at most 64 bits.
func (n Number) Whole(bits int) (int64, error) {
	zeros := n.exponent + 1 - len(n.digits)
	if n.infinite || zeros < 0 {
		return 0, errors.New("must be a whole number")
	}
	text := "0" + n.digits + strings.Repeat("0", zeros)
	if n.negative {
		text = "-" + text
	}
	whole, err := strconv.ParseInt(text, 10, bits)
	if err != nil {
		return 0, fmt.Errorf("must be a whole number of at most %d bits", bits)
	}
	return whole, nil
}

// Compare returns -1, 0 or 1 if n is less than, equal to or greater than other.
func (n Number) Compare(other Number) int {
	if c := cmp.Compare(n.sign(), other.sign()); c != 0 || n.infinite || n.digits == "" {
		return c
	}
	return n.sign() * cmp.Or(cmp.Compare(n.exponent, other.exponent), cmp.Compare(n.digits, other.digits))
}

// sign is 0 for zero, and twice as large for an infinite number as for others.
func (n Number) sign() int {
	size := min(1, len(n.digits))
	if n.infinite {
		size = 2
	}
	if n.negative {
		return -size
	}
	return size
}

// ParseWhole reads each number that is exactly whole and fits into so many bits: 7, +007, 1e6, 2.0.
func ParseWhole(text string, bits int) (int64, error) {
	n, err := ParseNumber(text)
	if errors.Is(err, errComma) {
		return 0, errors.New("must be a whole number, without commas")
	}
	if err != nil {
		return 0, errors.New("must be a whole number")
	}
	return n.Whole(bits)
}

// ParseBoolean reads true and false in the spellings of DALI, YAML and Fortran, in upper or lower case.
func ParseBoolean(text string) (bool, error) {
	switch strings.ToLower(usertext.Plain(text)) {
	case "true", "t", "1", "yes", "y", "on", ".true.":
		return true, nil
	case "false", "f", "0", "no", "n", "off", ".false.":
		return false, nil
	}
	return false, errors.New("must be true or false")
}

// LostDigits is the message for a number that HasLostDigits.
const LostDigits = "is missing its last digits, which happens when a spreadsheet saves a long identifier; give " +
	"all digits"

// HasLostDigits reports whether a whole number from 2^53 is written with a fraction and an exponent, and so without its
// last digits: 3.81267E+17.
func HasLostDigits(text string) bool {
	mantissa, _, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if !hasExponent || !strings.ContainsAny(text, ".+") {
		return false
	}
	n, err := ParseNumber(text)
	written := len(strings.TrimLeft(strings.Replace(mantissa, ".", "", 1), " +-0"))
	return err == nil && n.exponent < 20 && written <= n.exponent && math.Abs(n.Float(64)) >= 1<<53
}
