package value

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// timePattern has the groups date, hours, minutes, seconds, fraction, "Z", and the three parts of an offset.
var timePattern = lazyregexp.New(`(?i)^([0-9]{4}(?:-[0-9]{2}){0,2}|[0-9]{8}|[0-9]{4}/[0-9]{2}/[0-9]{2}|` +
	`[0-9]{1,2} [a-z]{3,9} [0-9]{4}|[0-9]{4} [a-z]{3,9} [0-9]{1,2}|[a-z]{3,9} [0-9]{1,2}, [0-9]{4})` +
	`(?:(?:T|,? +)([0-9]{2}):([0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]+))?)?` +
	`(?: ?(?:(Z)|UTC?|GMT|([+-])([0-9]{2})(?::?([0-9]{2}))?))?)?$`)

var (
	fullDates = []string{
		time.DateOnly, "20060102", "2006/01/02",
		"2 Jan 2006", "2 January 2006", "2006 Jan 2", "2006 January 2", "Jan 2, 2006", "January 2, 2006",
	}
	partialDates = []string{"2006-01", "2006"}

	errTime = errors.New(
		"must be a time such as 2026-01-31 or 2026-01-31T12:00:00, with the year, in UTC or with an offset")
)

// moment is a time as it was written.
type moment struct {
	minute    time.Time // in UTC, without the seconds
	seconds   int       // 60 for a leap second
	fraction  string    // digits
	isPartial bool      // only a year or a month
	hasClock  bool
	hasZ      bool
}

func parseMoment(text string) (moment, error) {
	m := timePattern.FindStringSubmatch(usertext.Plain(text))
	if m == nil {
		return moment{}, errTime
	}
	number := func(group int) time.Duration {
		n, _ := strconv.Atoi(m[group])
		return time.Duration(n)
	}
	t := moment{seconds: int(number(4)), fraction: m[5], hasClock: m[2] != "", hasZ: m[6] != ""}
	day, isFull := parseDate(m[1], fullDates)
	if !isFull {
		day, t.isPartial = parseDate(m[1], partialDates)
	}

	offset := number(8)*time.Hour + number(9)*time.Minute
	if number(9) > 59 || offset > 14*time.Hour || t.isPartial && t.hasClock { // 14 hours is the limit of xs:dateTime
		return moment{}, errTime
	}
	if m[7] == "-" {
		offset = -offset
	}
	t.minute = day.Add(number(2)*time.Hour + number(3)*time.Minute - offset)
	isLeap := t.seconds == 60 && t.minute.Add(time.Minute).Format("02 15:04") == "01 00:00"
	if !isFull && !t.isPartial || number(2) > 23 || number(3) > 59 || t.seconds > 59 && !isLeap ||
		t.minute.Year() < 1 || t.minute.Year() > 9999 {
		return moment{}, errors.New("must be a valid date and time, such as 2026-01-31T12:00:00")
	}
	return t, nil
}

func parseDate(text string, layouts []string) (time.Time, bool) {
	for _, layout := range layouts {
		if day, err := time.Parse(layout, text); err == nil {
			return day, true
		}
	}
	return time.Time{}, false
}

// ParseTime reads a time, and returns it in UTC, cut to microseconds.
//
//   - The date is 2026-01-31, 20260131, 2026/01/31, 31 Jan 2026, 2026 January 31, Jan 31, 2026, or only 2026-01 or
//     2026. The year is from 1 to 9999.
//   - After a full date, "T" or a blank and the time can follow: hh:mm, hh:mm:ss or hh:mm:ss.fraction.
//   - After the time, "Z", "UTC" or an offset such as +05:00, +0500 or +05 can follow. Without it, the time is in UTC.
func ParseTime(text string) (time.Time, error) {
	t, err := parseMoment(text)
	if err == nil && t.seconds == 60 { // time.Time has no leap seconds
		err = errTime
	}
	if err != nil {
		return time.Time{}, err
	}
	micros, _ := strconv.Atoi((t.fraction + "000000")[:6])
	return t.minute.Add(time.Duration(t.seconds)*time.Second + time.Duration(micros)*time.Microsecond), nil
}

// ParseTimestamp reads a time with a full date, and returns it as DALI writes the xtype timestamp. It keeps all digits
// of the seconds, and a leap second. A date alone stays a date.
func ParseTimestamp(text string) (string, error) {
	t, err := parseMoment(text)
	if err != nil || t.isPartial {
		return "", cmp.Or(err, errTime)
	}
	if !t.hasClock {
		return t.minute.Format(time.DateOnly), nil
	}
	seconds := strconv.Itoa(100 + t.seconds)[1:]
	stamp := strings.TrimSuffix(t.minute.Format("2006-01-02T15:04:")+seconds+"."+t.fraction, ".")
	if t.hasZ {
		stamp += "Z"
	}
	return stamp, nil
}
