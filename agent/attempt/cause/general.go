package cause

import (
	"regexp"
	"strings"
)

// Job has what differs between two jobs that fail for the same cause.
type Job struct {
	ID    string
	Dirs  []string // the paths of the attempt's folder, longest first
	Nodes string   // as batch systems list them: "n[1-3],m1"
}

// accidents are the parts of a message that differ from run to run, with their replacements.
var accidents = []struct {
	pattern *regexp.Regexp
	general string
}{
	{regexp.MustCompile(`(?:/[\w.+-]+)*/(?:\.consort-[0-9a-f]+|consort-[\w-]+-\d+)/tmp\b`), "$$TMPDIR"}, // the wrapper's
	{regexp.MustCompile(`(^|[\s'"(=])/consort/work/`), "$1"},                                            // a container
	{regexp.MustCompile(`(^|[\s'"(=])/tmp/`), "$1$$TMPDIR/"},
	{regexp.MustCompile(`(\$TMPDIR/[\w./-]*?)(?:tmp\.[A-Za-z0-9]{10}|(?:tmp|pymp-)[a-z0-9_]{8})`), "${1}tmpXXXX"},
	{regexp.MustCompile(`(?i)\b(pid[ =:]+)\d+`), "${1}N"},
	{regexp.MustCompile(`(^|: )([\w.-]+)\[\d+\]: `), "$1$2: "},
	{regexp.MustCompile(`(: line \d+:) +\d{2,} `), "$1 "}, // bash, about a process
	{regexp.MustCompile(`\b(at|address) 0x[0-9a-f]{8,16}\b`), "$1 0x…"},
	{regexp.MustCompile(`(^|SIG[A-Z0-9]+: )\[?\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d[\d.,:+Z]*\]?(?: -)? +`), "$1"}, // a logger
}

// General removes from a message what belongs to only one job: its id, folders and nodes, temporary names, process
// ids, addresses in memory, and the time in front of a line. So equal causes can be counted.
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
	return j.withoutNodes(message)
}

var (
	nodeName  = regexp.MustCompile(`(?:[\w-]|\[[\d,-]+\])+(?:\.[\w.-]+)?`)
	nodeRange = regexp.MustCompile(`\[[\d,-]+\]`)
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
