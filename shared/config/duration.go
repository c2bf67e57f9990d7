package config

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/value"
)

// Duration is a duration in a configuration file, such as "90s", "10m", "2h30m" or "30d". It is never negative.
type Duration time.Duration

// durationUnits has the names of each unit. Consort writes the first one.
var durationUnits = []struct {
	names []string
	size  time.Duration
}{
	{[]string{"w", "week", "weeks"}, 7 * 24 * time.Hour},
	{[]string{"d", "day", "days"}, 24 * time.Hour},
	{[]string{"h", "hr", "hrs", "hour", "hours"}, time.Hour},
	{[]string{"m", "min", "mins", "minute", "minutes"}, time.Minute},
	{[]string{"s", "sec", "secs", "second", "seconds"}, time.Second},
	{[]string{"ms"}, time.Millisecond},
	{[]string{"us", "µs", "μs"}, time.Microsecond},
	{[]string{"ns"}, time.Nanosecond},
}

// amountPattern is a number before a unit.
const amountPattern = `([0-9]{1,19}(?:\.[0-9]{1,12})?|\.[0-9]{1,12})`

var (
	durationPart = lazyregexp.New(`^` + amountPattern + ` ?(\pL+)(?:,? )?`)
	// Slurm's forms are hours:minutes:seconds and days-hours[:minutes[:seconds]].
	slurmClock   = lazyregexp.New(`^([0-9]{1,9}):([0-5]?[0-9]):([0-5]?[0-9])$`)
	slurmDays    = lazyregexp.New(`^([0-9]{1,3})-([01]?[0-9]|2[0-3])(?::([0-5]?[0-9]))?(?::([0-5]?[0-9]))?$`)
	twoPartClock = lazyregexp.New(`^[0-9]{1,9}:[0-9]{1,2}$`)
)

// ParseDuration parses numbers with units, such as "2h30m", "1.5 h" or "1 d 30 min", and Slurm's "01:00:00" and
// "2-12:00:00". A day has 24 hours.
func ParseDuration(s string) (Duration, error) {
	text := usertext.Plain(s)
	if m := slurmClock.FindStringSubmatch(text); m != nil {
		text = m[1] + "h" + m[2] + "m" + m[3] + "s"
	} else if m := slurmDays.FindStringSubmatch(text); m != nil {
		text = m[1] + "d" + m[2] + "h" + cmp.Or(m[3], "0") + "m" + cmp.Or(m[4], "0") + "s"
	} else if twoPartClock.MatchString(text) {
		return 0, fmt.Errorf("%s is ambiguous: it can mean minutes and seconds, or hours and minutes; write it "+
			`like "00:30:00" or "30m"`, quote(s))
	} else if text == "0" {
		return 0, nil
	}

	sum := new(big.Rat)
	for first := true; first || text != ""; first = false {
		m := durationPart.FindStringSubmatch(text)
		if m == nil || durationUnit(m[2]) == 0 {
			return 0, fmt.Errorf(`%s is not a duration; write numbers with d, h, m, s or ms, `+
				`as in "90s", "1.5h", "2h30m", "30d", or "01:30:00"`, quote(s))
		}
		sum.Add(sum, times(m[1], int64(durationUnit(m[2]))))
		text = text[len(m[0]):]
	}
	whole, ok := wholePart(sum)
	if !ok {
		return 0, fmt.Errorf("the duration %s is too long; the limit is about 292 years", quote(s))
	}
	return Duration(whole), nil
}

// ParseSeconds is ParseDuration for flags and fields, in which a number without a unit is in seconds.
func ParseSeconds(s string) (Duration, error) {
	if n, err := value.ParseNumber(s); err == nil {
		if d, err := ParseDuration(n.String() + "s"); err == nil {
			return d, nil
		}
	}
	return ParseDuration(s)
}

// durationUnit returns the length of a unit, or 0. "M" can be minutes or months.
func durationUnit(name string) time.Duration {
	for _, u := range durationUnits {
		if name != "M" && slices.Contains(u.names, strings.ToLower(name)) {
			return u.size
		}
	}
	return 0
}

// times multiplies a text of amountPattern.
func times(amount string, unit int64) *big.Rat {
	n, _ := new(big.Rat).SetString(amount)
	return n.Mul(n, new(big.Rat).SetInt64(unit))
}

func wholePart(n *big.Rat) (int64, bool) {
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	return whole.Int64(), whole.IsInt64()
}

// Std converts d to a time.Duration.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// String returns d in the form that ParseDuration accepts: "30d", "2h30m", "0s".
func (d Duration) String() string { return strings.ReplaceAll(d.Text(), " ", "") }

// Text returns d for people: "30 d", "2 h 30 m", "0 s".
func (d Duration) Text() string {
	if d <= 0 {
		return "0 s"
	}
	var parts []string
	rest := time.Duration(d)
	for _, u := range durationUnits[1:] { // without weeks
		if n := rest / u.size; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, u.names[0]))
			rest -= n * u.size
		}
	}
	return strings.Join(parts, " ")
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := ParseDuration(string(text))
	if err != nil {
		return err
	}
	*d = v
	return nil
}
