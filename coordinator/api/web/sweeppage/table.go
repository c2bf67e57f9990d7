package sweeppage

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/returned"
	"consort/shared/sweep"
	"consort/shared/usertext"
)

// pageRows is how many rows one page of the table has.
const pageRows = 100

// selection is the page of the table that the user has chosen, with the controls around it.
type selection struct {
	Phases         []choice
	Where, Example string
	Kept           []field
	Mistake        string // in the filter
	Problem        string // with another part of the address
	RetryURL       string // for the failed rows that the filter finds
	Downloads      []link
	LinkURL        string
	CiteURL        string
	FileName       string
	AllColumnsURL  string // "" if a phone has all columns
	Position       string
	Pages          []link

	rows []int
}

type link struct{ URL, Title string }

// choice is an option of a list.
type choice struct {
	Value, Title string
	Chosen       bool
}

func phaseCondition(phase string) string { return "phase=" + phase }

var and = lazyregexp.New(`(?i)\s+(and|&&?)\s+`)

// conditions returns the filters of the page as the JSON API takes them. A word alone is the name of a row.
func (v *sweepView) conditions() (all []string) {
	for _, typed := range v.options["where"] {
		for _, text := range and.Split(typed, -1) {
			if !strings.ContainsAny(text, "<=>") {
				text = "row=" + text
			}
			all = append(all, text)
		}
	}
	if phase := v.options.Get("phase"); phase != "" {
		all = append(all, phaseCondition(phase))
	}
	return all
}

func (v *sweepView) selectRows() *selection {
	s := &selection{
		Where: strings.Join(v.options["where"], " and "), Example: "NAME > VALUE", FileName: v.Record.Name,
		Kept: v.keptOptions(slices.Concat(plotOptions, []string{"sort", "order", "columns"})...),
	}
	for _, phase := range state.RowPhases {
		name := string(phase)
		s.Phases = append(s.Phases, choice{name, page.PhaseWord(name), v.options.Get("phase") == name})
	}
	for _, c := range v.columns() {
		if c.isNumber() && c.group == groupReturned {
			s.Example = c.Name + " > 5"
			break
		}
	}
	if !v.options.Has("columns") {
		s.AllColumnsURL = v.rowsURL("columns", "all", "page", v.options.Get("page"))
	}
	if err := v.checkFilter(s); err != nil {
		s.Mistake = page.Sentence(httperror.Problems(err)[0].Why) + " The table ignores this filter."
		v.options.Del("where")
	}
	v.addDownloads(s)
	if err := v.addPage(s); err != nil {
		s.Problem = page.Sentence(httperror.Problems(err)[0].Why)
	}
	return s
}

// checkFilter adds the link that retries the rows of the typed filter, if that is right and finds failed rows.
func (v *sweepView) checkFilter(s *selection) error {
	if !v.options.Has("where") {
		return nil
	}
	rows, err := v.Select(v.conditions())
	if err != nil || !slices.ContainsFunc(rows, func(row int) bool { return v.Row(row).HasFailed() }) {
		return err
	}
	if offer, err := v.retryOffer(); err == nil && len(offer.versions) > 0 { // parts reports the error
		s.RetryURL = v.retryURL("", v.conditions()...)
	}
	return nil
}

func (v *sweepView) addDownloads(s *selection) {
	where, api := url.Values{"where": v.conditions()}, v.path("api", "v1", "sweeps", v.Record.Id)
	for _, format := range []field{{"CSV", "csv"}, {"ECSV", "ecsv"}, {"VOTable", "vot"}, {"FITS", "fits"}} {
		query := maps.Clone(where)
		query.Set("format", format.Value)
		s.Downloads = append(s.Downloads, link{api + "/table?" + query.Encode(), format.Name})
	}
	s.CiteURL = v.path("cite", "sweep:"+v.Record.Id)
	s.LinkURL = v.below("link") + "?" + where.Encode()
}

// zipURL returns the address of the files of the rows that match the filter, or "" while none of them has files.
func (v *sweepView) zipURL() string {
	where := v.conditions()
	rows, _ := v.Select(where) // a wrong filter finds no row
	if !slices.ContainsFunc(rows, func(row int) bool { return len(v.Row(row).Results) > 0 && !v.Row(row).Expired }) {
		return ""
	}
	return v.path("api", "v1", "sweeps", v.Record.Id, "results") + "?" + url.Values{"where": where}.Encode()
}

// addPage adds the rows of the chosen page, and the links to other pages.
func (v *sweepView) addPage(s *selection) error {
	current, err := strconv.Atoi(cmp.Or(v.options.Get("page"), "1"))
	if err != nil || current < 1 {
		return httperror.BadRequest("page must be a whole number of at least 1")
	}
	rowAt, total, err := v.orderedRows()
	if err != nil {
		return err
	}
	last := max(1, (total+pageRows-1)/pageRows)
	current = min(current, last)
	first := (current - 1) * pageRows
	for i := first; i < min(total, first+pageRows); i++ {
		s.rows = append(s.rows, rowAt(i))
	}

	s.Position = fmt.Sprintf("Rows %s–%s of %s", number(first+1), number(first+len(s.rows)), number(total))
	if total == 0 {
		s.Position = "No row matches."
	}
	for i, to := range []int{1, current - 1, current + 1, last} {
		if to != current && to >= 1 && to <= last {
			title := []string{"First", "Previous", "Next", "Last"}[i]
			s.Pages = append(s.Pages, link{v.rowsURL("page", strconv.Itoa(to)), title})
		}
	}
	return nil
}

// orderedRows returns the row at each place of the filtered and sorted table, and the number of places.
func (v *sweepView) orderedRows() (rowAt func(int) int, total int, err error) {
	where, by, descending := v.conditions(), v.options.Get("sort"), v.options.Get("order") == "desc"
	if len(where) == 0 && by == "" && !descending {
		return func(i int) int { return i }, v.Len(), nil
	}
	rows, err := v.Select(where)
	phases := &column{id: "job.phase", Column: sweeps.Column{
		Cell: func(row int) string { return page.PhaseWord(string(v.Row(row).Phase)) },
	}}
	switch c := findColumn(append(v.columns(), phases), by); {
	case c != nil:
		sortRows(rows, c, descending)
	case by != "":
		return nil, 0, httperror.BadRequest(fmt.Sprintf("there is no column %.64q to sort by", by))
	case descending:
		slices.Reverse(rows)
	}
	return func(i int) int { return rows[i] }, len(rows), err
}

// table has some rows of a sweep.
type table struct {
	Groups  []group
	Headers []header
	Rows    []tableRow
	Wide    string // the class of what a phone leaves out
	Outcome int    // the number of columns that the reason of a row takes
}

// group is a title above some columns.
type group struct {
	Title   string
	Columns int
}

type header struct {
	Title, Unit, About string
	Class, URL, Sorted string
}

type tableRow struct {
	Name, Short     string
	URL, Phase      string
	Given, Returned []cell
	Reason          string
	Picture         string // its address
	Ran, Site       string
}

// cell is a value. Exact has all its digits if Text is rounded.
type cell struct{ Class, Text, Error, Exact string }

// narrowValues is how many returned values a phone shows.
const narrowValues = 2

func (v *sweepView) table(rows []int) *table {
	t := &table{Wide: "wide-only", Rows: make([]tableRow, len(rows))}
	if v.options.Has("columns") {
		t.Wide = ""
	}
	t.add("", v.header("", "Row", ""))
	t.add("", v.header("job.phase", "Phase", t.Wide))
	for _, c := range v.columns() {
		if c.group != groupJob {
			v.addColumn(t, c, rows)
		}
	}
	picture := pictureOutput(v.Definition)
	t.add(groupReturned, header{Title: cmp.Or(picture, "Outcome")})
	t.Outcome++
	t.add(groupJob, v.header("job.ran", "Ran", "num "+t.Wide))
	t.add(groupJob, v.header("job.site", "Site", t.Wide))

	names := make([]string, len(rows))
	for i, row := range rows {
		names[i] = v.Name(row)
	}
	names = sweep.ShortNames(names)
	for i, row := range rows {
		t.Rows[i].Short = names[i]
		r, shown := v.Row(row), &t.Rows[i]
		shown.Name, shown.Phase, shown.Site, shown.Reason = v.Name(row), string(r.Phase), r.Site, plainReason(r.Reason)
		if r.Job != "" {
			shown.URL, shown.Picture = v.path("jobs", r.Job), v.pictureURL(r, picture)
		}
		if r.StartedUs > 0 && r.EndedUs > 0 {
			shown.Ran = page.Duration(time.Duration(r.RanSeconds * float64(time.Second)))
		}
	}
	return t
}

func (t *table) add(title string, h header) {
	if len(t.Groups) == 0 || t.Groups[len(t.Groups)-1].Title != title {
		t.Groups = append(t.Groups, group{Title: title})
	}
	t.Groups[len(t.Groups)-1].Columns++
	t.Headers = append(t.Headers, h)
}

// header returns the header of a column, with the link that sorts by it.
func (v *sweepView) header(id, title, class string) header {
	h := header{Title: title, Class: class, URL: v.rowsURL("sort", id, "order", "")}
	switch {
	case v.options.Get("sort") != id:
	case v.options.Get("order") == "desc":
		h.Sorted = "descending"
	default:
		h.Sorted, h.URL = "ascending", v.rowsURL("sort", id, "order", "desc")
	}
	return h
}

func (v *sweepView) addColumn(t *table, c *column, rows []int) {
	class, isReturned := t.Wide, c.group == groupReturned
	if isReturned {
		if t.Outcome++; t.Outcome <= narrowValues {
			class = ""
		}
	}
	if c.isNumber() {
		class += " num"
	}
	cells := cellsOf(c, rows)
	h := v.header(c.id, c.Name, class)
	h.Unit, h.About = c.Unit, c.Description
	t.add(c.group, h)

	for i, shown := range cells {
		if shown.Class = class; isReturned {
			t.Rows[i].Returned = append(t.Rows[i].Returned, shown)
		} else {
			t.Rows[i].Given = append(t.Rows[i].Given, shown)
		}
	}
}

// cellsOf returns the cells of some rows. Only returned numbers that are not whole are rounded.
func cellsOf(c *column, rows []int) (cells []cell) {
	var numbers, errors []float64
	for _, row := range rows {
		shown := cell{Text: c.Cell(row)}
		if x, ok := c.number(row); ok {
			numbers = append(numbers, x)
		}
		if x, ok := c.err.number(row); ok {
			errors, shown.Error = append(errors, x), c.err.Cell(row)
		}
		if short := usertext.ShortenDecimals(shown.Text); c.group != groupReturned && c.isNumber() && len(shown.Text) > 12 {
			shown.Text, shown.Exact = short, shown.Text
		}
		cells = append(cells, shown)
	}
	if c.group != groupReturned || c.Type != returned.Number {
		return cells
	}

	format := formatFor(numbers, errors)
	for i, row := range rows {
		shown := &cells[i]
		shown.Exact = strings.TrimSuffix(shown.Text+" ± "+shown.Error, " ± ")
		if x, ok := c.number(row); ok {
			shown.Text = format.text(x)
		}
		if x, ok := c.err.number(row); ok {
			shown.Error = format.text(x)
		}
	}
	return cells
}

// maxPicture has the content types of pictures, with the size in bytes up to which the table shows one. Browsers get
// the whole file, except of FITS.
var maxPicture = map[string]int64{
	"image/png": 2 << 20, "image/jpeg": 2 << 20, "image/gif": 2 << 20, "image/webp": 2 << 20, "image/svg+xml": 2 << 20,
	fitsImage: 64 << 20,
}

const fitsImage = "image/fits"

// pictureOutput returns the name of the output that the table shows as a picture: a preview if there is one.
func pictureOutput(d *definition.Definition) (name string) {
	for _, o := range d.Outputs {
		if maxPicture[o.TypeOf(o.File)] == 0 || o.IsCollection() {
			continue
		}
		if o.Usage == "Preview" {
			return o.Name
		}
		name = cmp.Or(name, o.Name)
	}
	return name
}

func (v *sweepView) pictureURL(r *sweeps.Row, output string) string {
	for _, o := range r.Results {
		switch {
		case o.Id != output || r.Expired || o.Stay.IsUnsent() || o.Size > maxPicture[o.ContentType]:
		case o.ContentType == fitsImage:
			return v.path("jobs", r.Job, "image") + "?" + url.Values{"result": {o.Id}, "size": {"small"}}.Encode()
		default:
			return v.path("rest", v.Record.Definition, r.Job, "results", o.Id)
		}
	}
	return ""
}
