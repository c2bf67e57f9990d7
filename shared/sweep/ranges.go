// Package sweep reads what users write to describe the rows of a sweep: lists, ranges and tables. Package
// coordinator/sweeps checks the values against a definition, and runs the rows.
package sweep

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/meter"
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

var wholeRange = lazyregexp.New(`^([-+]?[0-9][^\s,]*?) *\.\.+ *([-+]?[0-9][^\s,]*)$`)

// maxEndLength is the greatest length of a range's FROM and TO, in bytes.
const maxEndLength = 1000

// List has the values of a text. Those of ranges are computed when they are asked for.
type List struct {
	parts  []part
	length int
}

// part is a range, or a single value.
type part struct {
	text  string
	count int
	at    func(i int) string // nil for a single value
}

// ParseList reads a text: lin:FROM:TO:COUNT, log:FROM:TO:COUNT, FROM..TO, or single values, all with commas between
// them. Ranges include both ends, and are only for numbers.
func ParseList(ctx context.Context, text string, ofNumbers bool) (*List, error) {
	list, counted := new(List), meter.From(ctx)
	for typed := range strings.SplitSeq(text, ",") {
		const partMemory, rangeMemory, copies = 64, 4 * maxEndLength, 8
		if err := counted.Take(partMemory + copies*len(typed)); err != nil {
			return nil, err
		}
		p, isRange, err := parseRange(usertext.Plain(typed))
		counted.Release(copies * len(typed))
		switch {
		case isRange && !ofNumbers:
			return nil, fmt.Errorf("%.60q is a range, but ranges work only for numbers; list the values, or use a "+
				"table of rows",
				typed)
		case err != nil:
			return nil, fmt.Errorf("%.60q: %w", typed, err)
		case usertext.Trim(typed) == "":
			return nil, errors.New("a value is empty; separate values with single commas, such as g,r,i")
		case !isRange:
			p = part{text: usertext.Trim(typed), count: 1}
		default:
			p.text, err = typed, counted.Take(rangeMemory)
		}
		if list.parts, list.length = append(list.parts, p), list.length+p.count; list.length > MaxRows {
			err = errTooMany
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

var errTooMany = fmt.Errorf("a sweep has at most %d rows", MaxRows)

// Len returns the number of values.
func (l *List) Len() int { return l.length }

// Doubt returns a note if a range of whole numbers is written with points, as if there were values between them.
func (l *List) Doubt() string {
	for _, p := range l.parts {
		if m := wholeRange.FindStringSubmatch(usertext.Plain(p.text)); m != nil && strings.Contains(m[1]+m[2], ".") {
			return fmt.Sprintf("%.60s gives only whole numbers; for other steps, write lin:%.30s:%.30s:COUNT", m[0], m[1], m[2])
		}
	}
	return ""
}

// At returns one value.
func (l *List) At(i int) string {
	parts := l.parts
	for ; i >= parts[0].count; parts = parts[1:] {
		i -= parts[0].count
	}
	return parts[0].value(i)
}

func (p *part) value(i int) string {
	if p.at == nil {
		return p.text
	}
	return p.at(i)
}

// Values returns all values. It fails if a range has one twice.
func (l *List) Values(ctx context.Context) ([]string, error) {
	counted := meter.From(ctx)
	if err := counted.Take(l.length * 64); err != nil { // a computed value has at most 40 digits
		return nil, err
	}
	values := make([]string, 0, l.length)
	for _, p := range l.parts {
		for i := range p.count {
			if err := counted.Err(); err != nil {
				return nil, err
			}
			v := p.value(i)
			if i > 0 && v == values[len(values)-1] {
				return nil, fmt.Errorf("%.60q: FROM and TO are too close together for that many distinct values", p.text)
			}
			values = append(values, v)
		}
	}
	return values, nil
}

func parseRange(text string) (p part, isRange bool, err error) {
	if m := wholeRange.FindStringSubmatch(text); m != nil {
		p, err = wholeNumbers(m[1], m[2])
		return p, true, err
	}
	kind, rest, hasKind := strings.Cut(text, ":")
	if kind = strings.ToLower(kind); !hasKind || kind != "lin" && kind != "log" {
		return p, false, nil
	}
	p, err = steps(kind, strings.SplitN(rest, ":", 4))
	return p, true, err
}

var errLongEnd = fmt.Errorf("FROM and TO can have at most %d characters", maxEndLength)

func wholeNumbers(fromText, toText string) (p part, err error) {
	if max(len(fromText), len(toText)) > maxEndLength {
		return p, errLongEnd
	}
	from, errFrom := value.ParseWhole(fromText, 64)
	to, errTo := value.ParseWhole(toText, 64)
	switch {
	case errFrom != nil || errTo != nil:
		return p, errors.New("FROM..TO takes whole numbers; for other steps, write lin:FROM:TO:COUNT")
	case to < from:
		return p, errors.New("FROM must not be greater than TO")
	case uint64(to-from) >= MaxRows:
		return p, errTooMany
	}
	return part{count: int(to-from) + 1, at: func(i int) string { return strconv.FormatInt(from+int64(i), 10) }}, nil
}

func steps(kind string, parts []string) (p part, err error) {
	if len(parts) != 3 || len(parts[2]) > maxEndLength {
		return p, fmt.Errorf("write %s:FROM:TO:COUNT, such as %[1]s:1:10:4", kind)
	}
	if max(len(parts[0]), len(parts[1])) > maxEndLength {
		return p, errLongEnd
	}
	from, errFrom := value.ParseNumber(parts[0])
	to, errTo := value.ParseNumber(parts[1])
	count, errCount := value.ParseWhole(parts[2], 64)
	a, b := from.Float(64), to.Float(64)
	switch {
	case errFrom != nil || errTo != nil || math.IsInf(a, 0) || math.IsInf(b, 0):
		return p, errors.New("FROM and TO must be numbers")
	case errCount != nil || count < 2:
		return p, errors.New("the last part is the number of values, not the step; it must be a whole number, 2 " +
			"or more")
	case count > MaxRows:
		return p, errTooMany
	case kind == "log" && (a == 0 || b == 0 || a < 0 != (b < 0)):
		return p, errors.New("FROM and TO are values, not exponents; they must have the same sign and not be 0")
	}

	between := linearStep(from, to)
	if kind == "log" {
		between = logStep(a, b)
	}
	return part{count: int(count), at: func(i int) string {
		switch int64(i) {
		case 0:
			return from.String()
		case count - 1:
			return to.String()
		}
		n, _ := value.ParseNumber(between(int64(i), count-1))
		return n.String()
	}}, nil
}

// linearStep computes with fractions, so that lin:0:1:11 has 0.3 and lin:-1:1:3 has 0. It does not reduce them, which
// would take far longer than all the rest.
func linearStep(from, to value.Number) func(i, of int64) string {
	exact := func(n value.Number) *big.Rat {
		if n.Float(64) == 0 {
			return new(big.Rat)
		}
		r, _ := new(big.Rat).SetString(n.String())
		return r
	}
	times := func(a, b *big.Int) *big.Int { return new(big.Int).Mul(a, b) }
	a, b := exact(from), exact(to)
	first, last, divisor := times(a.Num(), b.Denom()), times(b.Num(), a.Denom()), times(a.Denom(), b.Denom())
	digits := min(40, max(linearDigits, len(from.String()), len(to.String())))
	return func(i, of int64) string {
		sum := times(first, big.NewInt(of-i))
		x := new(big.Float).SetInt(sum.Add(sum, times(last, big.NewInt(i))))
		return new(big.Float).SetPrec(200).Quo(x, new(big.Float).SetInt(times(divisor, big.NewInt(of)))).Text('g', digits)
	}
}

func logStep(a, b float64) func(i, of int64) string {
	low, high := math.Log(math.Abs(a)), math.Log(math.Abs(b))
	return func(i, of int64) string {
		return strconv.FormatFloat(math.Copysign(math.Exp(low+(high-low)*float64(i)/float64(of)), a), 'g', logDigits, 64)
	}
}
