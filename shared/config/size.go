package config

import (
	"fmt"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// Size is a number of bytes in a configuration file, such as "2 GiB", "500 MB" or "100 B". It is never negative.
type Size int64

// Sizes in bytes.
const (
	KiB Size = 1 << 10
	MiB Size = 1 << 20
	GiB Size = 1 << 30
	TiB Size = 1 << 40
)

var sizeUnits = []struct {
	name string
	size Size
}{
	{"TiB", TiB}, {"TB", 1e12}, {"GiB", GiB}, {"GB", 1e9}, {"MiB", MiB}, {"MB", 1e6}, {"KiB", KiB}, {"kB", 1e3}, {"B", 1},
}

var sizePattern = lazyregexp.New(`(?i)^` + amountPattern + ` ?(?:([kmgtp])(i?b?)|b|bytes?)$`)

// ParseSize parses a number with a unit, such as "1.5 GiB". Units are B, kB, MB, GB, TB, PB (powers of 1000) and KiB,
// MiB, GiB, TiB, PiB (powers of 1024). K, M, G, T and P alone are powers of 1024, as in Slurm. Fractions of a byte are
// ignored.
func ParseSize(s string) (Size, error) {
	text := usertext.Plain(s)
	if text == "0" {
		return 0, nil
	}
	m := sizePattern.FindStringSubmatch(text)
	if m == nil {
		return 0, fmt.Errorf(
			`%s is not a size; write a number with B, kB, MB, GB, TB, KiB, MiB, GiB or TiB, as in "2 GiB"`, quote(s))
	}

	unit, base := int64(1), int64(1024)
	if strings.EqualFold(m[3], "b") {
		base = 1000
	}
	if m[2] != "" {
		for range 1 + strings.Index("kmgtp", strings.ToLower(m[2])) {
			unit *= base
		}
	}
	whole, ok := wholePart(times(m[1], unit))
	if !ok {
		return 0, fmt.Errorf("the size %s is too large", quote(s))
	}
	return Size(whole), nil
}

// String returns the exact size in the form that ParseSize accepts, with the largest unit that gives a whole number.
func (s Size) String() string {
	if s <= 0 {
		return "0 B"
	}
	best := sizeUnits[len(sizeUnits)-1]
	for _, u := range sizeUnits {
		if s%u.size == 0 && u.size > best.size {
			best = u
		}
	}
	return fmt.Sprintf("%d %s", s/best.size, best.name)
}

// Text returns the size for people, rounded down to a tenth of its binary unit: "1.5 GiB", "931 MiB".
func (s Size) Text() string {
	for _, u := range sizeUnits {
		if s < u.size || !strings.HasSuffix(u.name, "iB") {
			continue
		}
		if tenths := ((s%u.size+1)*10 - 1) / u.size; tenths > 0 { // ParseSize has dropped a fraction of a byte
			return fmt.Sprintf("%d.%d %s", s/u.size, tenths, u.name)
		}
		return fmt.Sprintf("%d %s", s/u.size, u.name)
	}
	return fmt.Sprintf("%d B", max(0, s))
}

// Decimal returns the size of files for people, with three digits and a decimal unit: "12.3 kB", "1 TB".
func (s Size) Decimal() string {
	if s < 1000 {
		return fmt.Sprintf("%d B", max(0, s))
	}
	value := float64(s)
	for _, unit := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if value /= 1000; value < 999.5 {
			return fmt.Sprintf("%.3g %s", value, unit)
		}
	}
	return fmt.Sprintf("%.0f PB", value)
}

// MarshalText implements encoding.TextMarshaler.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	v, err := ParseSize(string(text))
	if err != nil {
		return err
	}
	*s = v
	return nil
}

// quote quotes and shortens text from a file for an error message.
func quote(s string) string {
	return strconv.Quote(usertext.Shorten(s, 60))
}
