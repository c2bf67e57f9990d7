// Package sweep reads what users write to describe the rows of a sweep: lists, ranges and tables. Package
// coordinator/sweeps checks the values against a definition, and runs the rows.
package sweep

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/usertext"
	"consort/shared/value"
)

// MaxRows is the greatest number of rows of a sweep.
const MaxRows = 100_000

// Significant digits of the values between the ends of a range. Logarithms lose some, and 0.4 must not be 0.3999….
const (
	linearDigits = 15
	logDigits    = 12
)

var wholeRange = regexp.MustCompile(`^([-+]?[0-9][^\s,]*?) *\.\.+ *([-+]?[0-9][^\s,]*)$`)

// Expand returns the values of a text: lin:FROM:TO:COUNT, log:FROM:TO:COUNT, FROM..TO, or single values, all with
// commas between them. Ranges include both ends, and are only for numbers.
func Expand(text string, ofNumbers bool) ([]string, error) {
	var all []string
	for part := range strings.SplitSeq(text, ",") {
		values, isRange, err := expandRange(usertext.Plain(part))
		switch {
		case isRange && !ofNumbers:
			return nil, fmt.Errorf("%.60q is a range, and ranges are for numbers; list the values, or use a table of rows", part)
		case err != nil:
			return nil, fmt.Errorf("%.60q: %w", part, err)
		case usertext.Trim(part) == "":
			return nil, errors.New("a value is empty; write values with one comma between them, such as g,r,i")
		case !isRange:
			values = []string{usertext.Trim(part)}
		}
		if all = append(all, values...); len(all) > MaxRows {
			return nil, errTooMany
		}
	}
	return all, nil
}

var errTooMany = fmt.Errorf("a sweep has at most %d rows", MaxRows)

func expandRange(text string) (values []string, isRange bool, err error) {
	if m := wholeRange.FindStringSubmatch(text); m != nil {
		values, err = wholeNumbers(m[1], m[2])
		return values, true, err
	}
	kind, rest, hasKind := strings.Cut(text, ":")
	if kind = strings.ToLower(kind); !hasKind || kind != "lin" && kind != "log" {
		return nil, false, nil
	}
	values, err = steps(kind, strings.Split(rest, ":"))
	return values, true, err
}

func wholeNumbers(fromText, toText string) (values []string, err error) {
	from, errFrom := value.ParseWhole(fromText, 64)
	to, errTo := value.ParseWhole(toText, 64)
	switch {
	case errFrom != nil || errTo != nil:
		return nil, errors.New("FROM..TO takes whole numbers; for other steps, write lin:FROM:TO:COUNT")
	case to < from:
		return nil, errors.New("FROM must not be greater than TO")
	case uint64(to-from) >= MaxRows:
		return nil, errTooMany
	}
	for i := range to - from + 1 {
		values = append(values, strconv.FormatInt(from+i, 10))
	}
	return values, nil
}

func steps(kind string, parts []string) ([]string, error) {
	if len(parts) != 3 {
		return nil, fmt.Errorf("write %s:FROM:TO:COUNT, such as %[1]s:1:10:4", kind)
	}
	from, errFrom := value.ParseNumber(parts[0])
	to, errTo := value.ParseNumber(parts[1])
	count, errCount := value.ParseWhole(parts[2], 64)
	a, b := from.Float(64), to.Float(64)
	switch {
	case errFrom != nil || errTo != nil || math.IsInf(a, 0) || math.IsInf(b, 0):
		return nil, errors.New("FROM and TO must be numbers")
	case errCount != nil || count < 2:
		return nil, errors.New("the last part is the number of values, not the step; it must be a whole number from 2")
	case count > MaxRows:
		return nil, errTooMany
	case kind == "log" && (a == 0 || b == 0 || a < 0 != (b < 0)):
		return nil, errors.New("FROM and TO are values, not exponents; they must have the same sign and not be 0")
	}

	values := []string{from.String()}
	between := linearStep(from, to)
	if kind == "log" {
		between = logStep(a, b)
	}
	for i := int64(1); i < count-1; i++ {
		n, _ := value.ParseNumber(between(i, count-1))
		values = append(values, n.String())
	}
	values = append(values, to.String())
	if len(slices.Compact(slices.Clone(values))) < len(values) {
		return nil, errors.New("FROM and TO are too close for so many different values")
	}
	return values, nil
}

// linearStep computes with fractions, so that lin:0:1:11 has 0.3 and lin:-1:1:3 has 0.
func linearStep(from, to value.Number) func(i, of int64) string {
	exact := func(n value.Number) *big.Rat {
		if r, ok := new(big.Rat).SetString(n.String()); ok && n.Float(64) != 0 {
			return r
		}
		return new(big.Rat)
	}
	a, span := exact(from), new(big.Rat).Sub(exact(to), exact(from))
	digits := min(40, max(linearDigits, len(from.String()), len(to.String())))
	return func(i, of int64) string {
		x := big.NewRat(i, of)
		return new(big.Float).SetPrec(200).SetRat(x.Add(a, x.Mul(x, span))).Text('g', digits)
	}
}

func logStep(a, b float64) func(i, of int64) string {
	low, high := math.Log(math.Abs(a)), math.Log(math.Abs(b))
	return func(i, of int64) string {
		return strconv.FormatFloat(math.Copysign(math.Exp(low+(high-low)*float64(i)/float64(of)), a), 'g', logDigits, 64)
	}
}
