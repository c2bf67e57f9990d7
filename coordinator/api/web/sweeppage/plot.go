package sweeppage

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"consort/coordinator/api/page"
	"consort/coordinator/sweeps"
	"consort/shared/returned"
	"consort/shared/ticks"
	"consort/shared/uws"
)

const (
	maxPoints   = 1000 // a larger sweep is sampled
	plotHeight  = 300  // pixels, of the area with the values
	laneHeight  = 18
	colours     = 5
	labelDigits = 3
)

// plot shows one column against another.
type plot struct {
	Lists      []columnList // the form
	LogX, LogY bool
	Kept       []field

	XTitle, YName, YUnit, Sample string
	LegendTitle                  string
	Legend                       []legendEntry
	XTicks, YTicks               []label
	Traces                       []trace
	Points                       []point
	Lanes                        []*lane
	LabelsY, TitleY, Height      int
	HasLongLabels                bool

	Map *cellMap // in place of points, for a grid
}

// columnList is a list from which the user chooses a column.
type columnList struct {
	Name, Title string
	Choices     []choice
}

type legendEntry struct {
	Colour int // from 1; 0 for all others
	Text   string
}

type label struct{ At, Text, Class string }

// trace is a line through rows that differ only in x.
type trace struct {
	Colour int
	Path   string
}

type point struct {
	X, URL, Title string
	Y, Low, High  int // Low and High are the ends of the error bar
	Colour        int
	x             float64
	row           int
	hasValue      bool
}

// lane has the rows without a value, below the axis, so that a gap does not look like a result.
type lane struct {
	Title, Class, Mark string
	Y                  int
	Points             []point
}

// sample returns the rows of the plot. Of a large sweep it takes one row from each of maxPoints equal parts. Which one
// varies, because equal steps could always meet the same value of a column.
func sample(total int) []int {
	rows, random := make([]int, min(total, maxPoints)), rand.New(rand.NewPCG(1, 1))
	for i := range rows {
		from, to := i*total/len(rows), (i+1)*total/len(rows)
		rows[i] = from + random.IntN(to-from)
	}
	return rows
}

func (v *sweepView) plot() *plot {
	columns, rows := v.columns(), sample(v.Len())
	x, y, colour := v.chooseColumns(columns)
	grid := v.chooseGrid(columns, x, y, rows)
	if grid != nil {
		if x, y = grid.x.column, grid.y.column; colour == nil || colour == x || colour == y || !v.options.Has("colour") {
			colour = firstResult(columns)
		}
	}
	p := &plot{
		LogX: v.options.Has("logx"), LogY: v.options.Has("logy"), Kept: v.keptOptions(tableOptions...),
		XTitle: strings.TrimSuffix(x.Name+", "+x.Unit, ", "), YName: y.Name, YUnit: y.Unit,
		Lists: []columnList{
			{"x", "x", choices(columns, x)}, {"y", "y", choices(columns, y)},
			{"colour", "Colour", append([]choice{{Value: "-", Title: "none"}}, choices(columns, colour)...)},
		},
	}
	if grid != nil {
		v.addMap(p, grid, colour)
		return p
	}
	if !v.options.Has("x") && !v.options.Has("y") { // the form always sends them
		p.LogX, p.LogY = p.LogX || spansDecades(x, rows), p.LogY || spansDecades(y, rows)
	}
	if len(rows) < v.Len() {
		p.Sample = fmt.Sprintf("A sample of %s of the %s rows.", number(len(rows)), number(v.Len()))
	}

	xAxis, yAxis := newAxis(x, rows, p.LogX), newAxis(y, rows, p.LogY)
	points := v.points(rows, xAxis, yAxis, p.addLegend(colour, rows))
	v.addPoints(p, points)
	if x.group == groupVaried && p.Sample == "" {
		p.addTraces(points, slices.DeleteFunc(columns, func(c *column) bool { return c == x || c.group != groupVaried }))
	}
	p.addLabels(xAxis.ticks(), yAxis.ticks())
	return p
}

// chooseColumns returns the columns that the user has chosen. Without a choice, they are the first varied column, the
// first returned number, and the second varied column. colour can be nil.
func (v *sweepView) chooseColumns(columns []*column) (x, y, colour *column) {
	first := func(wanted func(*column) bool) *column {
		if i := slices.IndexFunc(columns, wanted); i >= 0 {
			return columns[i]
		}
		return nil
	}
	x = cmp.Or(findColumn(columns, v.options.Get("x")), columns[0])
	y = cmp.Or(findColumn(columns, v.options.Get("y")), firstResult(columns))
	if v.options.Has("colour") {
		return x, y, findColumn(columns, v.options.Get("colour"))
	}
	return x, y, first(func(c *column) bool { return c.group == groupVaried && c != x })
}

// firstResult returns the first returned number, or else the run time.
func firstResult(columns []*column) *column {
	return columns[slices.IndexFunc(columns, func(c *column) bool {
		return c.isNumber() && (c.group == groupReturned || c.group == groupJob)
	})]
}

func choices(columns []*column, chosen *column) (all []choice) {
	for _, c := range columns {
		all = append(all, choice{c.id, c.Name, c == chosen})
	}
	return all
}

// addLegend gives the values of a column their colours, and returns the colour of each row. Many numbers share a colour
// with their neighbours; many texts are "other".
func (p *plot) addLegend(c *column, rows []int) func(row int) int {
	if c == nil {
		return func(int) int { return 2 }
	}
	if rows = slices.Clone(rows); c.isNumber() {
		sortRows(rows, c, false)
	}
	texts := newAxis(&column{Column: sweeps.Column{Cell: c.Cell}}, rows, false).texts
	size, byText := 1, map[string]int{}
	if c.isNumber() {
		size = max(1, (len(texts)+colours-1)/colours)
	}
	short := texts
	if c.Type == returned.Number {
		short = ticks.Distinct(texts, labelDigits)
	}
	for some := range slices.Chunk(texts, size) {
		if len(p.Legend) == colours {
			p.Legend = append(p.Legend, legendEntry{0, "other"})
			break
		}
		entry := legendEntry{len(p.Legend) + 1, short[0]}
		if len(some) > 1 {
			entry.Text += " to " + short[len(some)-1]
		}
		short = short[len(some):]
		for _, text := range some {
			byText[text] = entry.Colour
		}
		p.Legend = append(p.Legend, entry)
	}
	p.LegendTitle = strings.TrimSuffix(c.Name+", "+c.Unit, ", ")
	return func(row int) int { return byText[c.Cell(row)] }
}

func pixels(place float64) int { return int(plotHeight*(1-place) + 0.5) }

// points returns a point for each row that has a place on the x axis.
func (v *sweepView) points(rows []int, x, y *axis, colour func(int) int) (all []point) {
	for _, row := range rows {
		across, hasPlace := x.place(row)
		if !hasPlace {
			continue
		}
		r := v.Row(row)
		up, hasValue := y.place(row)
		dot := point{X: percent(across), Y: pixels(up), Colour: colour(row), x: across, row: row}
		dot.Title = v.Name(row) + ": " + cmp.Or(r.Reason, page.PhaseWord(string(r.Phase)))
		if dot.hasValue = hasValue && r.Phase == uws.Completed; dot.hasValue {
			dot.Title = v.Name(row) + ": " + y.Cell(row)
		}
		if err, ok := y.err.number(row); ok && dot.hasValue {
			value, _ := y.number(row)
			dot.Low, dot.High, dot.Title = pixels(y.at(value-err)), pixels(y.at(value+err)), dot.Title+" ± "+y.err.Cell(row)
		}
		if r.Job != "" {
			dot.URL = v.path("jobs", r.Job)
		}
		all = append(all, dot)
	}
	return all
}

// addPoints puts each point into the plot or into a lane.
func (v *sweepView) addPoints(p *plot, points []point) {
	failed := &lane{Title: "Failed", Class: "failed", Mark: "fail"}
	empty := &lane{Title: "No value", Class: "d0", Mark: "m0"}
	coming := &lane{Title: "To come", Class: "d0", Mark: "m0"}
	for _, dot := range points {
		switch r := v.Row(dot.row); {
		case dot.hasValue:
			p.Points = append(p.Points, dot)
		case r.HasFailed():
			failed.Points = append(failed.Points, dot)
		case r.Phase == uws.Completed:
			empty.Points = append(empty.Points, dot)
		default:
			coming.Points = append(coming.Points, dot)
		}
	}
	if left := min(v.Len(), maxPoints) - len(points); left > 0 {
		p.Sample += " Not shown, because they cannot be placed on the x axis: " + page.Count(left, "row") + "."
	}

	y := plotHeight
	for _, l := range []*lane{failed, empty, coming} {
		if len(l.Points) > 0 {
			y += laneHeight
			l.Y, p.Lanes = y, append(p.Lanes, l)
		}
	}
	p.LabelsY, p.TitleY, p.Height = y+22, y+44, y+50
}

// addTraces joins the points that have the same values in other columns. A row without a value breaks the line.
func (p *plot) addTraces(points []point, others []*column) {
	var lines [][]point
	places := map[string]int{}
	for _, dot := range points {
		key := ""
		for _, c := range others {
			key += c.Cell(dot.row) + "\x00"
		}
		if _, isKnown := places[key]; !isKnown {
			places[key], lines = len(lines), append(lines, nil)
		}
		lines[places[key]] = append(lines[places[key]], dot)
	}

	for _, line := range lines {
		slices.SortStableFunc(line, func(a, b point) int { return cmp.Compare(a.x, b.x) })
		var path strings.Builder
		command := "M"
		for _, dot := range line {
			if !dot.hasValue {
				command = "M"
				continue
			}
			fmt.Fprintf(&path, "%s%.2f %d", command, 100*dot.x, dot.Y)
			command = "L"
		}
		if strings.Contains(path.String(), "L") {
			p.Traces = append(p.Traces, trace{line[0].Colour, path.String()})
		}
	}
}

func (p *plot) addLabels(x, y []tick) {
	for _, t := range y {
		p.YTicks = append(p.YTicks, label{At: fmt.Sprint(pixels(t.at)), Text: t.label})
		p.HasLongLabels = p.HasLongLabels || len(t.label) > 7
	}
	p.XTicks = labelsAcross(x)
}

func labelsAcross(ticks []tick) (labels []label) {
	for i, t := range ticks {
		shown := label{At: percent(t.at), Text: t.label}
		if t.at > 0.93 && len(t.label) > 4 {
			shown.Class = "end"
		}
		if i%2 == 1 && len(ticks) > 3 {
			shown.Class += " wide-only"
		}
		labels = append(labels, shown)
	}
	return labels
}
