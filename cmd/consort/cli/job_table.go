package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"

	"consort/shared/ids"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// jobTable is the list of jobs on a terminal. Pipes get the columns of printJobs, which programs rely on.
type jobTable struct {
	width                 int
	hasColour, showsOwner bool
	now                   time.Time
}

// jobColumn is a column of a jobTable. Its first cell is the heading.
type jobColumn struct {
	cells []string
	width int
	least int // the width to which it is cut before SITE is left out, and to half of which before AGE is; 0: it is never cut
}

const (
	columnGap    = "  "
	phaseHeading = "PHASE"
)

// phaseColours are parameters of the escape sequence for colours.
var phaseColours = map[uws.Phase]string{
	uws.Completed: "32", uws.Error: "31", uws.Aborted: "35", uws.Executing: "36",
	uws.Queued: "33", uws.Held: "33", uws.Suspended: "33",
}

func (t jobTable) draw(jobs []userapi.Summary) string {
	columns := t.fit(t.columns(jobs))

	var out strings.Builder
	for line := range len(jobs) + 1 {
		var cells []string
		for _, c := range columns {
			text := runewidth.Truncate(cmp.Or(c.cells[line], "-"), c.width, "…")
			padding := strings.Repeat(" ", max(0, c.width-runewidth.StringWidth(text)))
			if colour := phaseColours[uws.Phase(text)]; t.hasColour && c.cells[0] == phaseHeading && colour != "" {
				text = "\x1b[" + colour + "m" + text + "\x1b[0m"
			}
			cells = append(cells, text+padding)
		}
		out.WriteString(strings.TrimRight(strings.Join(cells, columnGap), " ") + "\n")
	}
	return out.String()
}

// columns returns the columns in which any job has a value.
func (t jobTable) columns(jobs []userapi.Summary) (all []*jobColumn) {
	add := func(heading string, least int, cell func(*userapi.Summary) string) {
		c := &jobColumn{cells: []string{heading}, least: least}
		for i := range jobs {
			text := safeLine(cell(&jobs[i]))
			c.cells = append(c.cells, text)
			c.width = max(c.width, runewidth.StringWidth(text))
		}
		if c.width > 0 {
			c.width = max(c.width, len(heading))
			all = append(all, c)
		}
	}

	idLength := shortIDLength(jobs)
	add("ID", 0, func(j *userapi.Summary) string {
		if uws.Phase(j.Phase) == uws.Archived { // the search for the start of an id leaves these jobs out
			return j.ID
		}
		return j.ID[:min(len(j.ID), idLength)]
	})
	if t.showsOwner {
		add("OWNER", 8, func(j *userapi.Summary) string { return j.Owner })
	}
	add(phaseHeading, 0, func(j *userapi.Summary) string { return j.Phase })
	add("AGE", 0, func(j *userapi.Summary) string { return t.span(j.Created, time.Time{}) })
	add("RAN", 0, func(j *userapi.Summary) string { return t.span(j.Started, j.Ended) })
	add("SITE", 10, func(j *userapi.Summary) string { return j.Site })
	add("COMMAND OR CODE", 28, func(j *userapi.Summary) string { return cmp.Or(j.Command, ids.ShortName(j.Definition)) })
	add("LABEL", 14, ownLabel)
	add("REASON OR VALUE", 24, func(j *userapi.Summary) string {
		if reason := reasonText(j); reason != "" || j.Value == nil {
			return reason
		}
		return j.Value.Short()
	})
	return all
}

// fit leaves out spare columns, and then cuts the texts, until the table has the width of the terminal.
func (t jobTable) fit(columns []*jobColumn) []*jobColumn {
	excess := func(width func(*jobColumn) int) int {
		total := len(columnGap) * (len(columns) - 1)
		for _, c := range columns {
			total += width(c)
		}
		return total - t.width
	}

	leaveOut := func(heading string) {
		columns = slices.DeleteFunc(columns, func(c *jobColumn) bool { return c.cells[0] == heading })
	}
	if excess(func(c *jobColumn) int { return min(c.width, cmp.Or(c.least, c.width)) }) > 0 {
		leaveOut("SITE")
	}
	if excess(func(c *jobColumn) int { return min(c.width, cmp.Or(c.least/2, c.width)) }) > 0 {
		leaveOut("AGE")
	}

	const narrowest = 5
	for range excess(func(c *jobColumn) int { return c.width }) {
		var widest *jobColumn // in proportion to its least width
		for _, c := range columns {
			canShrink := c.least > 0 && c.width > narrowest
			if canShrink && (widest == nil || c.width*widest.least > widest.width*c.least) {
				widest = c
			}
		}
		if widest == nil {
			break
		}
		widest.width--
	}
	return columns
}

// shortIDLength returns a length at which the ids of the jobs differ. The first 11 characters are the time of creation,
// which rows of a sweep can share. Three more tell a job from rows that are not in the list.
func shortIDLength(jobs []userapi.Summary) int {
	const shortest = 14
	for length := shortest; length < ids.JobLen; length++ {
		starts := map[string]bool{}
		for _, j := range jobs {
			starts[j.ID[:min(len(j.ID), length)]] = true
		}
		if len(starts) == len(jobs) {
			return length
		}
	}
	return ids.JobLen
}

// ownLabel returns the label of a job, unless the label only repeats the command.
func ownLabel(j *userapi.Summary) string {
	start, isCut := strings.CutSuffix(j.Label, "…")
	if j.Label == j.Command || isCut && strings.HasPrefix(j.Command, start) {
		return ""
	}
	return j.Label
}

// span returns a time such as 3h07m. Without an end, it lasts until now.
func (t jobTable) span(from, to time.Time) string {
	if from.IsZero() {
		return ""
	}
	if to.IsZero() {
		to = t.now
	}

	const minute, hour, day = 60, 60 * 60, 24 * 60 * 60
	switch s := int(to.Sub(from).Seconds()); {
	case s < 1:
		return "<1s"
	case s < minute:
		return fmt.Sprintf("%ds", s)
	case s < hour:
		return fmt.Sprintf("%dm%02ds", s/minute, s%minute)
	case s < day:
		return fmt.Sprintf("%dh%02dm", s/hour, s%hour/minute)
	default:
		return fmt.Sprintf("%dd%02dh", s/day, s%day/hour)
	}
}
