package definition

import (
	"fmt"
	"strconv"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// Unbounded is the Max of a multiplicity without a maximum.
const Unbounded = -1

// maxCount is the largest number allowed in a multiplicity.
const maxCount = 100_000

// Multiplicity is the allowed number of values or files, as in the IVOA Provenance Data Model: "1", "0..1", "1..5",
// "2..*" or "*" (any number, including none).
type Multiplicity struct{ Min, Max int }

var multiplicityPattern = lazyregexp.New(`^(?:\*|([0-9]{1,6})(?:\.\.([0-9]{1,6}|\*))?)$`)

// ParseMultiplicity parses the text form of a multiplicity.
func ParseMultiplicity(s string) (Multiplicity, error) {
	m := multiplicityPattern.FindStringSubmatch(s)
	if m == nil {
		return Multiplicity{}, fmt.Errorf(`%q is not a multiplicity; examples: "1", "0..1", "1..5", "2..*", "*"`, clip(s))
	}
	if s == "*" {
		return Multiplicity{0, Unbounded}, nil
	}

	low, _ := strconv.Atoi(m[1]) // at most six digits
	high := low
	switch m[2] {
	case "":
	case "*":
		high = Unbounded
	default:
		high, _ = strconv.Atoi(m[2])
	}

	if low > maxCount || high > maxCount || high == 0 || high != Unbounded && high < low {
		return Multiplicity{}, fmt.Errorf("%q is not a multiplicity: the numbers must be from 0 to %d, and the "+
			"maximum must be at least 1 and not below the minimum", s, maxCount)
	}
	return Multiplicity{low, high}, nil
}

// Allows reports whether n values are allowed.
func (m Multiplicity) Allows(n int) bool { return n >= m.Min && (m.Max == Unbounded || n <= m.Max) }

// Many reports whether more than one value is allowed.
func (m Multiplicity) Many() bool { return m.Max != 1 }

// String returns the shortest text form.
func (m Multiplicity) String() string {
	switch {
	case m.Max == Unbounded && m.Min == 0:
		return "*"
	case m.Max == Unbounded:
		return fmt.Sprintf("%d..*", m.Min)
	case m.Min == m.Max:
		return strconv.Itoa(m.Min)
	}
	return fmt.Sprintf("%d..%d", m.Min, m.Max)
}

// MarshalText implements encoding.TextMarshaler.
func (m Multiplicity) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Multiplicity) UnmarshalText(text []byte) error {
	v, err := ParseMultiplicity(string(text))
	if err != nil {
		return err
	}
	*m = v
	return nil
}

// clip shortens text from users for an error message.
func clip(s string) string { return usertext.Shorten(s, 80) }
