package page

import (
	"cmp"
	"fmt"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/markdown"
	"consort/shared/uws"
)

// functions are the functions that every template can use.
var functions = template.FuncMap{
	"asset":    assetPath,
	"bytes":    Bytes,
	"duration": Duration,
	"markdown": func(text string) template.HTML { return template.HTML(markdown.HTML(text)) },
	"number":   Number,
	"phase":    PhaseWord,
	"since":    Since,
	"time":     timeElement,
	"until":    Until,
	"was":      was,
}

// phaseWords are the phases of UWS in plain English. Pages that show a phase keep its name in data-phase, from which the
// style sheet takes shape and colour.
var phaseWords = map[uws.Phase]string{
	uws.Pending: "Draft", uws.Queued: "Waiting", uws.Executing: "Running", uws.Completed: "Completed", uws.Error: "Failed",
	uws.Aborted: "Aborted", uws.Held: "Held", uws.Suspended: "Suspended", uws.Archived: "Archived",
}

// PhaseWord returns the word for a phase.
func PhaseWord(phase string) string {
	if word := sweepWords[phase]; word != "" {
		return word
	}
	if word := phaseWords[uws.Phase(phase)]; word != "" {
		return word
	}
	return phase
}

// JobTitle returns the name of a job's row in a sweep, its label, or the name of its code.
func JobTitle(j *state.Job) string { return cmp.Or(j.Row, j.Label, ids.ShortName(j.Definition)) }

// Duration returns a duration with its two largest units, for example "5 min 12 s".
func Duration(d time.Duration) string {
	switch s := int64(d.Round(time.Second) / time.Second); {
	case d < 0:
		return "0 s"
	case d < 10*time.Second && d%time.Second != 0:
		return strconv.FormatFloat(math.Round(d.Seconds()*10)/10, 'f', -1, 64) + " s"
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return twoUnits(s/60, "min", s%60, "s")
	case s < 48*3600:
		return twoUnits(s/3600, "h", s%3600/60, "min")
	default:
		return twoUnits(s/86400, "d", s%86400/3600, "h")
	}
}

// Since returns the time since t as an element that the script keeps up to date.
func Since(t time.Time) template.HTML { return counter("since", t, time.Since(t)) }

// Until returns the time until t as an element that the script keeps up to date.
func Until(t time.Time) template.HTML { return counter("until", t, time.Until(t)) }

func counter(kind string, t time.Time, d time.Duration) template.HTML {
	return template.HTML(fmt.Sprintf(`<span data-%s="%d">%s</span>`, kind, t.Unix(), Duration(d.Truncate(time.Second))))
}

// counterText finds the texts of these elements. Text of users cannot look like this, because its quotes are escaped.
var counterText = lazyregexp.New(`(<span data-(?:since|until)="-?[0-9]+">)[^<]*`)

// WithoutCounts removes the texts that the script keeps up to date, so that HTML changes only when a job does.
func WithoutCounts(html string) string {
	if !strings.Contains(html, " data-since=") && !strings.Contains(html, " data-until=") {
		return html
	}
	return counterText.ReplaceAllString(html, "$1")
}

func twoUnits(a int64, unitA string, b int64, unitB string) string {
	if b == 0 {
		return fmt.Sprintf("%d %s", a, unitA)
	}
	return fmt.Sprintf("%d %s %d %s", a, unitA, b, unitB)
}

// UsualTime returns a median for people, or "" if none is known.
func UsualTime(d *time.Duration) string {
	switch {
	case d == nil:
		return ""
	case *d >= time.Minute:
		return Duration(d.Round(time.Minute))
	case *d < time.Second:
		return "1 s"
	}
	return Duration(d.Round(time.Second))
}

// Bytes returns a size with three digits and a decimal unit, for example "2.94 kB".
func Bytes(n int64) string { return config.Size(n).Decimal() }

// Number returns a whole number in groups of three digits, separated by narrow spaces.
func Number(n int64) string {
	digits := strconv.FormatInt(n, 10)
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 && digits[i-1] != '-' {
			b.WriteRune('\u202f')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// Sentence returns a message of an error as a sentence: with a capital letter and a full stop.
func Sentence(message string) string {
	message = strings.TrimRight(strings.ToValidUTF8(message, "\uFFFD"), ". ")
	first, size := utf8.DecodeRuneInString(message)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + message[size:] + "."
}

// exponent is a power in a unit as VOUnits has it.
var exponent = lazyregexp.New(`\*\*\(?(-?[0-9]+)\)?`)

var superscripts = strings.NewReplacer(
	"-", "⁻", "0", "⁰", "1", "¹", "2", "²", "3", "³", "4", "⁴", "5", "⁵", "6", "⁶", "7", "⁷", "8", "⁸", "9", "⁹",
)

// Superscript returns a whole number as a power.
func Superscript(number string) string { return superscripts.Replace(number) }

// Unit writes the powers of a unit as people do: "yr⁻¹" instead of "yr**-1".
func Unit(unit string) string {
	return exponent.ReplaceAllStringFunc(unit, func(power string) string {
		return Superscript(exponent.FindStringSubmatch(power)[1])
	})
}

// dialError is an error of a site that cannot connect to the server of a URL.
var dialError = lazyregexp.New(`\w+ https?://([^/\s]+)\S*: dial tcp\b.*: ([a-z/ ]+)`)

// PlainError returns a message in plain English if a part of it comes from the network.
func PlainError(message string) string {
	return dialError.ReplaceAllStringFunc(message, func(text string) string {
		parts := dialError.FindStringSubmatch(text)
		switch host, cause := parts[1], parts[2]; cause {
		case "no such host":
			return "there is no server " + host
		case "connection refused":
			return "the server " + host + " refuses connections"
		default:
			return "the server " + host + " cannot be reached (" + cause + ")"
		}
	})
}

// timeWithoutYear is how near a time must be to be shown without its year.
const timeWithoutYear = 300 * 24 * time.Hour

// ParseShownTime reads a time in UTC as the pages write it, such as "8 Jan", "8 Jan 14:30" or "8 Jan 2026". Without a
// year, it is the first such time that a list of the past would show so.
func ParseShownTime(text string, now time.Time) (t time.Time, ok bool) {
	text = strings.Join(strings.Fields(text), " ")
	for _, day := range []string{"2 Jan", "2 January"} {
		for _, hour := range []string{"", " 15:04"} {
			if t, err := time.Parse(day+" 2006"+hour, text); err == nil {
				return t, true
			}
			earliest := now.Add(-timeWithoutYear).UTC().Truncate(24 * time.Hour)
			for year := earliest.Year(); year <= earliest.Year()+1; year++ {
				if t, err := time.Parse("2006 "+day+hour, fmt.Sprint(year, " ", text)); err == nil && !t.Before(earliest) {
					return t, true
				}
			}
		}
	}
	return time.Time{}, false
}

// timeElement returns a time in UTC. A script adds the local time as a title.
func timeElement(t time.Time) template.HTML {
	if t.IsZero() {
		return "–"
	}
	t = t.UTC()
	layout := "2 Jan 15:04"
	if time.Since(t).Abs() > timeWithoutYear {
		layout = "2 Jan 2006"
	}
	return template.HTML(fmt.Sprintf(`<time datetime="%s">%s</time>`, t.Format(time.RFC3339), t.Format(layout)))
}
