package cause

import (
	"regexp"
	"strings"
	"time"

	"consort/shared/lazyregexp"
)

// Job has what differs between two jobs that fail for the same cause.
type Job struct {
	ID    string
	Dirs  []string // the paths of the attempt's folder, longest first
	Nodes string   // as batch systems list them: "n[1-3],m1"

	Start, End time.Time // of its run
}

// randomName matches the temporary names of mktemp and Python.
const randomName = `tmp\.[A-Za-z0-9]{10}|(?:tmp|pymp-)[a-z0-9_]{8}`

// accidents are the parts of a message that differ from run to run, with their replacements.
var accidents = []struct {
	pattern *lazyregexp.Regexp
	general string
}{
	{lazyregexp.New(`(?:/[\w.+-]+)*/(?:\.consort-[0-9a-f]+|consort-[\w-]+-\d+)/tmp\b`), "$$TMPDIR"}, // the wrapper's
	{lazyregexp.New(`(^|[\s'"(=])/consort/work/`), "$1"},                                            // a container
	{lazyregexp.New(`(^|[\s'"(=])/tmp/(` + randomName + `)`), "$1$$TMPDIR/$2"},
	{lazyregexp.New(`((?:\$TMPDIR|/tmp)/[\w./-]*?)(?:` + randomName + `)`), "${1}tmpXXXX"},
	{lazyregexp.New(`(?i)\b(pid[ =:]+)\d+`), "${1}N"},
	{lazyregexp.New(`(^|: )([\w.-]+)\[\d+\]: `), "$1$2: "},
	{lazyregexp.New(`(: line \d+:) +\d{2,} `), "$1 "}, // bash, about a process
	{lazyregexp.New(`\b(at|address) 0x[0-9a-f]{8,16}\b`), "$1 0x…"},
}

// General removes from a message what belongs to only one job: its id, folders and nodes, temporary names, process
// ids, addresses in memory, and times within its run. So equal causes can be counted.
func (j Job) General(message string) string {
	for _, dir := range j.Dirs {
		message = strings.NewReplacer(
			dir+"/work/", "", dir+"/work", ".", dir+"/tmp", "$TMPDIR", dir+"/home", "$HOME", dir, "..",
		).Replace(message)
	}
	for _, a := range accidents {
		message = a.pattern.ReplaceAllString(message, a.general)
	}
	if j.ID != "" {
		message = strings.ReplaceAll(message, j.ID, "$CONSORT_JOB")
	}
	return j.withoutNodes(j.withoutStamps(message))
}

// stamp matches a time stamp, with its date and its time of day.
const stamp = `(\d{4}[-/]\d\d[-/]\d\d)[ T/](\d\d:\d\d:\d\d)(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d| UTC)?`

var (
	stampAsWord = lazyregexp.New(`(^| )\[?` + stamp + `\]?(?::| -)?(?: +|$)`)
	stampInWord = lazyregexp.New(`()` + stamp)
)

// withoutStamps removes the time stamps of loggers. Other times, such as those of observations, stay.
func (j Job) withoutStamps(message string) string {
	replace := func(pattern *lazyregexp.Regexp, by string) {
		message = pattern.ReplaceAllStringFunc(message, func(found string) string {
			m := pattern.FindStringSubmatch(found)
			at, err := time.Parse(time.DateTime, strings.ReplaceAll(m[2], "/", "-")+" "+m[3])
			if err != nil || !j.ranAt(at) {
				return found
			}
			return m[1] + by
		})
	}
	replace(stampAsWord, "")
	replace(stampInWord, "TIME")
	return strings.TrimSpace(message)
}

// ranAt reports whether a clock in any time zone has shown a time during the run. Clocks may differ by a minute.
func (j Job) ranAt(shown time.Time) bool {
	for zone := -12 * time.Hour; zone <= 14*time.Hour; zone += 15 * time.Minute {
		if at := shown.Add(-zone); at.After(j.Start.Add(-time.Minute)) && at.Before(j.End.Add(time.Minute)) {
			return true
		}
	}
	return false
}

var (
	nodeName  = lazyregexp.New(`(?:[\w-]|\[[\d,-]+\])+(?:\.[\w.-]+)?`)
	nodeRange = lazyregexp.New(`\[[\d,-]+\]`)
)

// withoutNodes replaces the names of nodes. A name without a digit or hyphen may be an ordinary word, so it counts only
// after words such as "on".
func (j Job) withoutNodes(message string) string {
	for _, name := range nodeName.FindAllString(j.Nodes, -1) {
		short, _, _ := strings.Cut(name, ".")
		before := `(\b(?:on|[Hh]ost|[Nn]ode):? +|@)`
		if strings.ContainsAny(short, "0123456789-") && strings.Trim(short, "0123456789") != "" {
			before = `(^|[^\w./-])`
		}
		pattern := before + nodeRange.ReplaceAllLiteralString(short, `\d+`) +
			`(?:` + regexp.QuoteMeta(name[len(short):]) + `)?\b`
		if node, err := regexp.Compile(pattern); err == nil {
			message = node.ReplaceAllString(message, "${1}NODE")
		}
	}
	return message
}
