package samedata

import (
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/table"
	"consort/shared/usertext"
)

// A log and a table of observations can both begin each line with a time. The time is ignored only with evidence of a log.

const (
	levelPattern   = `(?:TRACE|DEBUG\d?|INFO\d?|NOTICE|SUCCESS|WARN|WARNING|ERROR|SEVERE|CRITICAL|FATAL)`
	secondsPattern = `\d\d:\d\d:\d\d`
)

var (
	// logLine has the groups: before the time, the time, its fraction, and the message.
	logLine = lazyregexp.New(`^((?:\[?` + levelPattern + `[\] :|-]+)?[\[']?)(` +
		`(?:\d{4}[-/]\d\d[-/]\d\d[T ]|\d\d/\d\d/\d{2,4} |\d\d-[A-Z][a-z]{2}-\d{2,4} )?` + secondsPattern + `(?: [AP]M)?|` +
		`[A-Z][a-z]{2} [A-Z][a-z]{2} +\d\d? ` + secondsPattern + `(?: [A-Z]+){0,2} \d{4}|[A-Z][a-z]{2} +\d\d? ` + secondsPattern +
		`)(\.\d+|,\d{3})?(?:Z|[-+]\d\d:?\d\d)?([\s\]':|].*|[,;]` + levelPattern + `[,;].+|)$`)

	// loggerMessage matches what follows the time in most loggers, in Astropy's, and in syslog.
	loggerMessage = lazyregexp.New(`^[\s\[\]:|-]+(?:[\w.]+[\s\[\]:|-]+){0,2}` + levelPattern + `(?:[\s\]:|]|$)|` +
		`^', '[^']*', '` + levelPattern + `', |^ [\w.-]+ [a-z][\w./-]*\[\d+\]: `)
	syslogStart  = lazyregexp.New(`^[A-Z][a-z]{2} +\d\d? ` + secondsPattern + ` [\w.-]+ [a-z][\w./-]*: `)
	routineLevel = lazyregexp.New(`\b(INFO|DEBUG).*\pL|\]: `)
	hasWord      = lazyregexp.New(`\pL{2}`)
	proseMessage = lazyregexp.New(`^[ :-]+\pL{2,}([ :.][^\t|;]*)?$`)

	timeColumn   = lazyregexp.New(`(?i)^\W*(obs\w*|date\S*|time\w*|utc?|epoch|isot?)([\s,;|]+[^\s\d:][^\s:]*)+\s*$`)
	logName      = lazyregexp.New(`(?i)(^|[/._-])log(\.txt)?(\.gz)?$`)
	observingLog = lazyregexp.New(`(?i)(^|[^a-z])(obs|night)[^/]*$`)
	tableName    = lazyregexp.New(`(?i)\.(e?csv|tsv|dat|tab|tbl|cat)(\.gz)?$`)
)

// stampedLine is a line that begins with a time.
type stampedLine struct{ before, stamp, fraction, message string }

func parseStamped(line string) (_ stampedLine, ok bool) {
	m := logLine.FindStringSubmatch(line)
	if m == nil || m[4] == "" && strings.HasPrefix(m[3], ",") { // the comma can separate two cells
		return stampedLine{}, false
	}
	return stampedLine{m[1], m[2], m[3], m[4]}, true
}

func (l stampedLine) isSyslog() bool { return syslogStart.MatchString(l.stamp + l.message) }

func (l stampedLine) isOfLogger() bool {
	return len(l.before) > 1 || loggerMessage.MatchString(l.message) || l.isSyslog()
}

// isMarked reports whether the time is in brackets, or has the comma of Python's logging.
func (l stampedLine) isMarked() bool {
	return l.before == "[" && strings.HasPrefix(l.message, "]") || strings.HasPrefix(l.fraction, ",")
}

// logForm is what the beginning of a text says about its lines with times.
type logForm struct {
	ran, study Period
	isTable    bool // by its name or header
	isLog      bool // by its name
	hasColumns bool // the lines could be rows
	isOfLogger bool
}

func (o *Options) logFormOf(s *source, name string, side int) logForm {
	head := s.head(table.SniffBytes)
	lines := strings.FieldsFunc(usertext.Decode(head), func(r rune) bool { return r == '\n' || r == '\r' })
	if len(head) == table.SniffBytes && len(lines) > 0 {
		lines = lines[:len(lines)-1]
	}

	form := logForm{ran: o.Ran[side], study: o.study(side), isTable: tableName.MatchString(name) || s.format() == table.ECSV}
	form.isLog = logName.MatchString(name) && !observingLog.MatchString(name)
	widths := map[int]bool{}
	allOfLogger := true
	allHaveNumbers := true
	hasRoutine := false
	for _, line := range lines {
		l, ok := parseStamped(line)
		if !ok {
			form.isTable = form.isTable || len(widths) == 0 && timeColumn.MatchString(line)
			continue
		}
		widths[len(strings.Fields(l.message))] = true
		allOfLogger = allOfLogger && l.isOfLogger()
		allHaveNumbers = allHaveNumbers && hasNumber(l.message)
		hasRoutine = hasRoutine || routineLevel.MatchString(l.before+l.message) || l.isSyslog()
	}

	form.hasColumns = allHaveNumbers || len(widths) == 1 && !widths[1] && len(lines) > 2
	form.isOfLogger = allOfLogger && hasRoutine // ERROR alone can be the status of an observation
	return form
}

// withoutStamp returns a line of a log without its time.
func (f logForm) withoutStamp(line string) (_ string, ok bool) {
	l, ok := parseStamped(line)
	if !ok || f.isTable {
		return "", false
	}

	isOfLogger := f.isOfLogger && l.isOfLogger()
	isInLog := f.isLog && (l.message == "" || hasWord.MatchString(l.message))

	switch {
	case f.ran.Start.IsZero():
		ok = isOfLogger || f.isMarkedProse(l)
	case isOfLogger || isInLog:
		ok = f.study.hasStamp(l.stamp)
	case len(l.stamp) == len(time.TimeOnly):
		ok = f.ran.hasStamp(l.stamp) && f.isMarkedProse(l)
	case l.isMarked() || l.isOfLogger():
		ok = f.ran.hasStamp(l.stamp)
	default:
		ok = f.ran.hasStamp(l.stamp) && !f.hasColumns && proseMessage.MatchString(l.message)
	}
	return l.before + l.message, ok
}

func (f logForm) isMarkedProse(l stampedLine) bool {
	isProse := !f.hasColumns && proseMessage.MatchString(strings.TrimPrefix(l.message, "]"))
	return l.isMarked() && (l.isOfLogger() || isProse)
}
