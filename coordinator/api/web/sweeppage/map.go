package sweeppage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/api/page"
	"consort/shared/returned"
	"consort/shared/ticks"
	"consort/shared/usertext"
	"consort/shared/uws"
)

const (
	maxCells = 2500 // of a larger grid, only some values of each side are drawn
	// A cell has its number in it if the grid has at most so many values on a side.
	maxWithNumbers = 14
)

// cellMap shows a column as colours on the grid of two others.
type cellMap struct {
	Cells, Bar []mapCell
	BarTicks   []label
}

type mapCell struct {
	X, Width, TextX         string
	Y, Height, TextY        int
	Fill, Class, URL, Title string
	Text                    string
}

// grid is two columns whose values give each row a place of its own.
type grid struct{ x, y *side }

// side has the values of a column at equal distances, numbers in their order.
type side struct {
	*column
	texts  []string
	places map[string]int
}

func newSide(c *column, rows []int) *side {
	s := &side{column: c, places: map[string]int{}}
	var first []int // row of each value
	for _, row := range rows {
		if text := c.Cell(row); s.places[text] == 0 {
			s.places[text], first = 1, append(first, row)
		}
	}
	if c.isNumber() {
		sortRows(first, c, false)
	}
	for _, row := range first {
		s.texts = append(s.texts, c.Cell(row))
	}
	s.thin(1)
	return s
}

// thin keeps each n-th value.
func (s *side) thin(n int) {
	all := s.texts
	s.texts, s.places = nil, map[string]int{}
	for i := 0; i < len(all); i += n {
		s.places[all[i]], s.texts = len(s.texts), append(s.texts, all[i])
	}
}

func (s *side) ticks(most int) (all []tick) {
	labels := s.texts
	if s.Type == returned.Number {
		labels = ticks.Distinct(labels, labelDigits)
	}
	if slices.ContainsFunc(labels, func(text string) bool { return len(text) > 7 }) {
		most = min(most, 7)
	}
	for i := 0; i < len(labels); i += (len(labels) + most - 1) / most {
		all = append(all, tick{(float64(i) + 0.5) / float64(len(labels)), shorten(labels[i])})
	}
	return all
}

// chooseGrid returns the grid of the chosen columns, or nil. Without a choice, it looks for one of two parameters. A
// table of rows varies several columns together, and any of them can be one side.
func (v *sweepView) chooseGrid(columns []*column, x, y *column, some []int) *grid {
	if v.options.Has("x") || v.options.Has("y") {
		isGiven := func(c *column) bool { return c.group == groupVaried || c.group == groupKept }
		if !isGiven(x) || !isGiven(y) {
			return nil
		}
		return v.gridOf(x, y, some)
	}
	varied := slices.DeleteFunc(slices.Clone(columns), func(c *column) bool { return c.group != groupVaried || c.IsInput })
	for i := range min(len(varied)-1, 3) {
		if g := v.gridOf(varied[i], varied[len(varied)-1], some); g != nil {
			return g
		}
	}
	return nil
}

// gridOf returns nil if two rows would share a cell, or if most cells would be empty. It tries some rows first.
func (v *sweepView) gridOf(x, y *column, rows []int) *grid {
	g, isTaken := &grid{newSide(x, rows), newSide(y, rows)}, map[[2]int]bool{}
	nx, ny := len(g.x.texts), len(g.y.texts)
	if min(nx, ny) < 2 || nx*ny > 3*v.Len() || max(nx, ny) == v.Len() {
		return nil
	}
	for _, row := range rows {
		place := [2]int{g.x.places[x.Cell(row)], g.y.places[y.Cell(row)]}
		if isTaken[place] {
			return nil
		}
		isTaken[place] = true
	}
	if len(rows) < v.Len() {
		all, _ := v.Select(nil) // only conditions can be wrong
		return v.gridOf(x, y, all)
	}
	return g
}

// drawnRows thins a large grid, and returns the rows that have a cell.
func (v *sweepView) drawnRows(g *grid) (rows []int) {
	stepX, stepY := 1, 1
	for nx, ny := len(g.x.texts), len(g.y.texts); nx/stepX*(ny/stepY) > maxCells || ny/stepY > plotHeight/2; {
		if nx/stepX > ny/stepY {
			stepX++
		} else {
			stepY++
		}
	}
	g.x.thin(stepX)
	g.y.thin(stepY)
	for row := range v.Len() {
		if _, found := g.x.places[g.x.Cell(row)]; found {
			if _, found = g.y.places[g.y.Cell(row)]; found {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

func (v *sweepView) addMap(p *plot, g *grid, colour *column) {
	rows := v.drawnRows(g)
	if len(rows) < v.Len() {
		p.Sample = fmt.Sprintf("A sample of %s of the %s rows.", number(len(rows)), number(v.Len()))
	}
	plain := &column{Column: colour.Column} // without its errors
	scale := newAxis(plain, rows, spansDecades(plain, rows))
	bar := scale.ticks()
	if len(bar) > 2 && slices.ContainsFunc(bar, func(t tick) bool { return len(t.label) > 9 }) {
		bar = []tick{bar[0], bar[len(bar)-1]}
	}
	p.Map = &cellMap{BarTicks: labelsAcross(bar)}
	p.LegendTitle = strings.TrimSuffix(colour.Name+", "+colour.Unit, ", ")
	p.addLabels(g.x.ticks(12), g.y.ticks(15))

	texts := make([]string, len(rows))
	for i, row := range rows {
		texts[i] = colour.Cell(row)
	}
	if colour.Type == returned.Number {
		texts = ticks.Short(texts, labelDigits)
	}
	isTooLong := func(text string) bool { return (len(text)+1)*len(g.x.texts) > 90 }
	if max(len(g.x.texts), len(g.y.texts)) > maxWithNumbers || slices.ContainsFunc(texts, isTooLong) {
		clear(texts)
	}
	for i, row := range rows {
		p.Map.Cells = append(p.Map.Cells, v.mapCell(g, scale, row, texts[i]))
	}

	steps := float64(min(cmp.Or(len(scale.texts), 50), 50))
	for i := 0.0; i < steps; i++ {
		p.Map.Bar = append(p.Map.Bar,
			mapCell{X: percent(i / steps), Width: percent(1 / steps), Fill: colourAt((i + 0.5) / steps)})
	}
}

func (v *sweepView) mapCell(g *grid, scale *axis, row int, text string) mapCell {
	x, nx := float64(g.x.places[g.x.Cell(row)]), float64(len(g.x.texts))
	y, ny := float64(g.y.places[g.y.Cell(row)]), float64(len(g.y.texts))
	r := v.Row(row)
	c := mapCell{
		X: percent(x / nx), Width: percent(1/nx + 0.0002), TextX: percent((x + 0.5) / nx), // rounding must leave no gap
		Y: pixels((y + 1) / ny), Height: pixels(y/ny) - pixels((y+1)/ny), TextY: pixels((y + 0.5) / ny),
		Class: "empty", Title: v.Name(row) + ": " + cmp.Or(usertext.Shorten(r.Reason, 200), page.PhaseWord(string(r.Phase))),
	}
	if r.Job != "" {
		c.URL = v.path("jobs", r.Job)
	}
	switch place, hasValue := scale.place(row); {
	case r.HasFailed():
		c.Class, c.Text = "empty failed", "×"
	case r.Phase != uws.Completed:
	case !hasValue:
		c.Text = "–"
	default:
		c.Class, c.Fill, c.Text, c.Title = "", colourAt(place), text, v.Name(row)+": "+scale.Cell(row)
		if place < 0.42 {
			c.Class = "dark"
		}
	}
	return c
}

// palette goes from dark violet through green to light yellow, so that its order shows without seeing colours.
var palette = [][3]float64{{62, 16, 92}, {56, 84, 146}, {34, 144, 142}, {98, 200, 100}, {250, 230, 60}}

// colourAt returns the colour for a place from 0 to 1.
func colourAt(place float64) string {
	place *= float64(len(palette) - 1)
	i, text := min(int(place), len(palette)-2), "#"
	for n, from := range palette[i] {
		text += fmt.Sprintf("%02x", int(from+(place-float64(i))*(palette[i+1][n]-from)))
	}
	return text
}
