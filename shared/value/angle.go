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

// sexagesimalPattern matches 05:35:17.3, 05 35 17.3, 05h35m17.3s and -05°23'28".
var sexagesimalPattern = lazyregexp.New(
	`^([+-]?) ?([0-9]{1,3}) ?([:hd° ]) ?([0-9]{1,2})(?: ?[:m' ] ?([0-9]{1,2})(\.[0-9]+)? ?(?:s|"|'')?| ?[m'])?$`)

var raisedLetters = strings.NewReplacer("ʰ", "h", "ᵐ", "m", "ˢ", "s", "º", "°")

// sexagesimal is an angle in hours or degrees, minutes and seconds. The parts keep their digits.
type sexagesimal struct{ sign, whole, mark, minutes, seconds string }

func parseSexagesimal(text string) (sexagesimal, bool) {
	words := strings.Fields(plainNumbers(raisedLetters.Replace(text)))
	m := sexagesimalPattern.FindStringSubmatch(strings.Join(words, " "))
	if m == nil {
		return sexagesimal{}, false
	}
	return sexagesimal{m[1], m[2], m[3], m[4], cmp.Or(m[5], "00") + m[6]}, true
}

func (s sexagesimal) String() string { return s.sign + s.whole + ":" + s.minutes + ":" + s.seconds }

// check checks the ranges of all parts.
func (s sexagesimal) check(inRange func(whole int, hasRest bool) bool, problem string) (string, error) {
	whole, _ := strconv.Atoi(s.whole)
	minutes, _ := strconv.Atoi(s.minutes)
	wholeSeconds, _, _ := strings.Cut(s.seconds, ".")
	if seconds, _ := strconv.Atoi(wholeSeconds); minutes > 59 || seconds > 59 {
		return "", errors.New("must have minutes and seconds below 60")
	}
	if !inRange(whole, strings.Trim(s.minutes+s.seconds, "0.") != "") {
		return "", errors.New(problem)
	}
	return s.String(), nil
}

// ParseHMS reads a right ascension, and returns it as DALI writes the xtype hms.
func ParseHMS(text string) (string, error) {
	s, ok := parseSexagesimal(text)
	if !ok || s.mark == "d" || s.mark == "°" {
		return "", errors.New("must be hours, minutes and seconds, such as 05:35:17.3")
	}
	return s.check(func(hours int, _ bool) bool { return hours < 24 && s.sign != "-" },
		"must be from 00:00:00 to below 24:00:00")
}

// ParseDMS reads a declination, and returns it as DALI writes the xtype dms.
func ParseDMS(text string) (string, error) {
	s, ok := parseSexagesimal(text)
	if !ok || s.mark == "h" {
		return "", errors.New("must be degrees, minutes and seconds, such as -05:23:28")
	}
	return s.check(func(degrees int, hasRest bool) bool { return degrees < 90 || degrees == 90 && !hasRest },
		"must be from -90:00:00 to +90:00:00")
}

var anySexagesimal = lazyregexp.New(`[0-9][:hd°] ?[0-9]{1,2}[:m']`)

// LooksSexagesimal reports whether a text has an angle with minutes.
func LooksSexagesimal(text string) bool {
	return anySexagesimal.MatchString(plainNumbers(raisedLetters.Replace(text)))
}

func whole(n int) Number {
	number, _ := ParseNumber(strconv.Itoa(n))
	return number
}

func (n Number) within(lowest, highest int) bool {
	return n.Compare(whole(lowest)) >= 0 && n.Compare(whole(highest)) <= 0
}

// CheckShape checks the numbers of an xtype of DALI: interval, point, circle or polygon. It does not check how many
// numbers the first three have. Only coordinates on the sky have ranges.
func CheckShape(xtype string, numbers []Number, onSky bool) error {
	points := numbers
	switch {
	case xtype == "interval" && len(numbers) == 2 && numbers[0].Compare(numbers[1]) > 0:
		return errors.New("must have the lower limit first")
	case xtype == "polygon" && (len(numbers) < 6 || len(numbers)%2 != 0):
		return errors.New("must be at least three pairs of coordinates")
	case xtype == "circle" && len(numbers) == 3:
		if radius := numbers[2]; radius.sign() <= 0 || onSky && !radius.within(0, 180) {
			return fmt.Errorf("must have a radius above 0 (on the sky, at most 180 degrees), not %.40s", radius)
		}
		points = numbers[:2]
	case xtype != "point" && xtype != "polygon":
		return nil
	}

	for i := 0; onSky && i+1 < len(points); i += 2 {
		if !points[i+1].within(-90, 90) {
			return fmt.Errorf("must have a latitude from -90 to 90, not %.40s; the longitude comes first", points[i+1])
		}
		if !points[i].within(0, 360) {
			return fmt.Errorf("must have a longitude from 0 to 360, not %.40s", points[i])
		}
	}
	return nil
}

// Degrees converts an angle that a table declares with the unit h:m:s or d:m:s, as VizieR and SIMBAD do. Its last part
// can be minutes with a fraction.
func Degrees(text, unit string) (degrees string, ok bool) {
	scale := map[string]float64{"h:m:s": 15, "h:m": 15, "d:m:s": 1, "d:m": 1}[strings.Trim(unit, `"`)]
	text, isNegative := strings.CutPrefix(usertext.Plain(text), "-")
	parts := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || r == ':' })
	if scale == 0 || len(parts) < 2 || len(parts) > 3 {
		return "", false
	}
	sum := 0.0
	for i, part := range parts {
		n, err := strconv.ParseFloat(part, 64)
		if err != nil || n < 0 || i > 0 && n > 60 {
			return "", false
		}
		sum, scale = sum+n*scale, scale/60
	}
	if isNegative {
		sum = -sum
	}
	return strconv.FormatFloat(sum, 'g', 15, 64), math.Abs(sum) <= 360
}
