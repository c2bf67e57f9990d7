package web

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// This file sorts the list of jobs. The state has its lists only in the order of creation. So the newest jobs that
// match the filters are read and sorted, and the page says so if there are more.

const (
	// sortedReads is how many pages of the state are read for a sorted list. Each reads at most 750 jobs.
	sortedReads = 14
	sortedPage  = 50 // lines
)

// line has the values by which a job or a sweep is sorted. Exactly one of job and sweep is set.
type line struct {
	job   *state.Job
	sweep *state.Sweep

	phase, title, code, input, site         string
	createdUs, queuedUs, startedUs, endedUs int64
}

func jobLine(j *state.Job, given jobs.Given) line {
	l := line{
		job: j, phase: j.Phase, title: page.JobTitle(j), code: j.Definition, input: filesText(given.Files), site: j.Site,
		createdUs: j.CreatedUs, startedUs: j.StartedUs, endedUs: j.EndedUs,
	}
	if j.ReusedFrom == "" {
		l.queuedUs = j.QueuedUs
	}
	return l
}

func sweepLine(s *state.Sweep) line {
	return line{
		sweep: s, phase: string(s.Phase()), title: s.Name, code: s.Definition, input: sweepInput(s),
		createdUs: s.CreatedUs, startedUs: s.CreatedUs, endedUs: s.EndedUs,
	}
}

// column is a column of the table.
type column struct {
	name, title, class string // name is for the address; "": the table cannot be sorted by the column
	// greatestFirst is the direction of the first click.
	greatestFirst bool
	// key returns a text with the order of the line's value at a moment; "" if it has none.
	key func(l *line, atUs int64) string
}

var columns = []column{
	{"phase", "Phase", "", false, func(l *line, _ int64) string { return phaseKey(l.phase) }},
	{"job", "Job", "", false, func(l *line, _ int64) string { return textKey(l.title) }},
	{"code", "Code", "wide-only", false, func(l *line, _ int64) string { return textKey(l.code) }},
	{"input", "Input", "wide-only", false, func(l *line, _ int64) string { return textKey(l.input) }},
	{"site", "Site", "wide-only", false, func(l *line, _ int64) string { return textKey(l.site) }},
	{"created", "Created", "wide-only", true, func(l *line, _ int64) string { return numberKey(l.createdUs) }},
	{"waited", "Waited", "num wide-only", true, func(l *line, atUs int64) string {
		return spanKey(l.queuedUs, cmp.Or(l.startedUs, l.endedUs), atUs)
	}},
	{"ran", "Ran", "num", true, func(l *line, atUs int64) string { return spanKey(l.startedUs, l.endedUs, atUs) }},
	{title: "Values or outcome", class: "wide-only"},
}

// phaseKey has the order of the tabs.
func phaseKey(phase string) string {
	return numberKey(int64(slices.IndexFunc(phaseGroups, func(g phaseGroup) bool {
		return slices.Contains(g.phases, uws.Phase(phase))
	})))
}

func numberKey(n int64) string { return fmt.Sprintf("%019d", max(n, 0)) }

var digits = lazyregexp.New(`[0-9]+`)

// textKey ignores the case, and puts night-9 before night-10. It is short, because addresses contain it.
func textKey(text string) string {
	return usertext.Clip(digits.ReplaceAllStringFunc(strings.ToLower(text), func(number string) string {
		number = strings.TrimLeft(number, "0")
		return fmt.Sprintf("%02d%s", len(number), number)
	}), 300)
}

// spanKey has the length that a span of time had at a moment. So a job that runs keeps its place from page to page.
func spanKey(fromUs, toUs, atUs int64) string {
	if fromUs == 0 || fromUs > atUs {
		return ""
	}
	return numberKey(min(cmp.Or(toUs, atUs), atUs) - fromUs)
}

// order is how a list is sorted. In an address, it is sort=NAME, or sort=-NAME for the greatest value first.
type order struct {
	*column
	descending bool
}

// newestFirst is the order of the state's own lists.
const newestFirst = "-created"

func parseOrder(text string) (order, error) {
	name, descending := strings.CutPrefix(cmp.Or(text, newestFirst), "-")
	var names []string
	for i, c := range columns {
		switch c.name {
		case "":
		case name:
			return order{&columns[i], descending}, nil
		default:
			names = append(names, c.name)
		}
	}
	return order{}, httperror.BadRequest(fmt.Sprintf(`jobs cannot be sorted by %.40q; use %s, with a leading "-" `+
		"for descending order", text, strings.Join(names, ", ")))
}

func (o order) String() string {
	if o.descending {
		return "-" + o.name
	}
	return o.name
}

// direction returns the value of aria-sort.
func (o order) direction() string {
	if o.descending {
		return "descending"
	}
	return "ascending"
}

// place is the place of a line in a sorted list. The next page begins after it, whatever was created or deleted since.
type place struct {
	Key       string
	CreatedUs int64
	ID        string
	AtUs      int64 // when the first page was made
}

func (p place) String() string {
	text, _ := json.Marshal(p) // strings and numbers can always be encoded
	return base64.RawURLEncoding.EncodeToString(text)
}

// parsePlace returns a place without an ID for an empty text: the start of the list.
func parsePlace(text string, now time.Time) (place, error) {
	p := place{AtUs: now.UnixMicro()}
	if text == "" {
		return p, nil
	}
	if data, err := base64.RawURLEncoding.DecodeString(text); err != nil || json.Unmarshal(data, &p) != nil || p.ID == "" {
		return p, httperror.BadRequest(`the parameter "from" does not come from a link to the next page; remove ` +
			"it from the URL")
	}
	return p, nil
}

// compare puts lines without a value last, and the newest first among those with the same value.
func (o order) compare(a, b place) int {
	byKey := strings.Compare(a.Key, b.Key)
	if o.descending || a.Key == "" || b.Key == "" {
		byKey = -byKey
	}
	return cmp.Or(byKey, cmp.Compare(b.CreatedUs, a.CreatedUs), strings.Compare(b.ID, a.ID))
}

// pageAfter returns at most limit lines that follow a place, and the start of the next page; "" at the end.
func (o order) pageAfter(all []line, from place, limit int) (lines []*line, next string) {
	type placed struct {
		place
		*line
	}
	var rest []placed
	for i := range all {
		l := &all[i]
		p := place{o.key(l, from.AtUs), l.createdUs, l.job.GetId() + l.sweep.GetId(), from.AtUs}
		if from.ID == "" || o.compare(from, p) < 0 {
			rest = append(rest, placed{p, l})
		}
	}
	slices.SortFunc(rest, func(a, b placed) int { return o.compare(a.place, b.place) })
	if len(rest) > limit {
		rest, next = rest[:limit], rest[limit-1].place.String()
	}
	for _, p := range rest {
		lines = append(lines, p.line)
	}
	return lines, next
}

// readForSorting joins the first sortedReads pages of a query.
func readForSorting(q jobs.Query, read func(jobs.Query) (*state.JobPage, error)) (*state.JobPage, error) {
	all := new(state.JobPage)
	q.Limit = 1 << 20 // the state limits the work for a page
	for range sortedReads {
		found, err := read(q)
		if err != nil {
			return nil, err
		}
		all.Jobs, all.Sweeps, all.Next = append(all.Jobs, found.Jobs...), append(all.Sweeps, found.Sweeps...), found.Next
		if q.Cursor = found.Next; q.Cursor == "" {
			break
		}
	}
	return all, nil
}

// lineMemory is the memory of a job or sweep while the list is sorted, in bytes.
const lineMemory = 2 << 10

// addSorted adds one page of a sorted list, and the links to the others.
func (l *jobList) addSorted(p *listPage, q jobs.Query, read func(jobs.Query) (*state.JobPage, error)) error {
	from, err := parsePlace(l.filters.Get("from"), time.Now())
	if err != nil {
		return err
	}
	found, err := readForSorting(q, func(q jobs.Query) (*state.JobPage, error) {
		page, err := read(q)
		if err != nil {
			return nil, err
		}
		return page, l.meter.Take(lineMemory * (len(page.Jobs) + len(page.Sweeps)))
	})
	if err != nil {
		return err
	}
	all, err := l.lines(found)
	if err != nil {
		return err
	}
	lines, next := l.filters.order.pageAfter(all, from, cmp.Or(q.Limit, sortedPage))
	for _, line := range lines {
		if line.sweep != nil {
			p.Rows = append(p.Rows, l.sweepRow(line.sweep))
			continue
		}
		rows, err := l.rows([]*state.Job{line.job})
		if err != nil {
			return err
		}
		p.Rows = append(p.Rows, rows...)
	}

	if next != "" {
		p.Next = l.filters.with("from", next).address()
	}
	if from.ID != "" {
		p.First = l.filters.with("from", "").address()
	}
	if found.Next != "" {
		p.Older = l.filters.at(found.Next).address()
	}
	if found.Next != "" || q.Cursor != "" {
		p.SortedPart = int64(len(all))
	}
	return nil
}

func (l *jobList) lines(found *state.JobPage) (all []line, err error) {
	var given map[string]jobs.Given
	if l.filters.order.name == "input" { // the only value that the record of a job lacks
		if given, err = l.Jobs.Given(l.user, found.Jobs); err != nil {
			return nil, err
		}
	}
	for _, j := range found.Jobs {
		all = append(all, jobLine(j, given[j.Id]))
	}
	for _, s := range found.Sweeps {
		all = append(all, sweepLine(s))
	}
	if l.filters.order.name == "code" {
		for i, one := range all {
			all[i].code = l.Jobs.ShownName(one.code, cmp.Or(one.job.GetDefinitionVersion(), one.sweep.GetDefinitionVersion()))
		}
	}
	return all, nil
}

// heading is the head of a column. Sorted is the value of aria-sort.
type heading struct{ Title, Class, URL, Sorted string }

// headings returns the heads of the table. The link of the column by which it is sorted changes the direction.
func (f filters) headings() (all []heading) {
	for i, c := range columns {
		h, next := heading{Title: c.title, Class: c.class}, order{&columns[i], c.greatestFirst}
		if next.column == f.order.column {
			h.Sorted, next.descending = f.order.direction(), !f.order.descending
		}
		if link := f.at("").with("sort", next.String()); next.String() == newestFirst {
			h.URL = link.with("sort", "").address()
		} else if c.name != "" {
			h.URL = link.address()
		}
		all = append(all, h)
	}
	return all
}
