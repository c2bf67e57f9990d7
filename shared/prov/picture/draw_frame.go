package picture

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/usertext"
)

const (
	minWidth          = 560.0 // of the whole picture
	legendText        = sizeSmall
	legendLine        = 22.0
	maxDescribedEdges = 100 // relations in the description for screen readers
)

// addFrame adds title, summary and legend, and the space for them.
func (s *scene) addFrame(d *diagram, o *Options, figures []*figure, omitted omission) {
	width := max(s.w, minWidth-2*margin)
	var head group
	y := margin
	write := func(text string, size float64, bold bool, color colour) {
		y += size
		head.items = append(head.items, item{
			text: fit(text, width, size, bold), at: point{margin, y}, size: size, bold: bold, fill: color,
		})
		y += 6
	}

	s.title = cleanText(usertext.ShortenBytes(o.Title, 200))
	if s.title != "" {
		write(s.title, sizeTitle, true, black)
	}

	lines := summaryLines(d, omitted)
	for _, line := range lines {
		write(line, sizeSmall, false, grey)
	}
	if s.title == "" {
		s.title = "Provenance graph"
	}

	y += 12
	dx := margin
	if s.w < width {
		dx += (width - s.w) / 2
	}
	s.shift(dx, y)
	y += s.h + 18

	legend, height := newLegend(d, figures, width)
	legend.shift(margin, y)
	s.groups = append(s.groups, head, legend)

	s.w, s.h = width+2*margin, y+height+margin/2
	s.desc = describeEdges(d, lines)
}

// summaryLines returns how much of the graph the picture shows.
func summaryLines(d *diagram, omitted omission) []string {
	if omitted.total == 0 {
		return []string{"The graph is empty."}
	}
	lines := []string{fmt.Sprintf(
		"%s, %s. Edges point from effect to cause.", count(len(d.nodes), "node"), count(len(d.edges), "relation"),
	)}
	if shown := omitted.total - omitted.elements; shown > len(d.nodes) {
		lines = append(
			lines,
			fmt.Sprintf("Groups have collapsed: %d elements are shown as %s.", shown, count(len(d.nodes), "node")),
		)
	}
	if omitted.elements > 0 {
		lines = append(lines, fmt.Sprintf(
			"Left out: %s of %d, those farthest from the nodes asked for.", count(omitted.elements, "element"),
			omitted.total,
		))
	}
	if omitted.relations > 0 {
		lines = append(
			lines, fmt.Sprintf("Left out: %s more between the nodes shown.", count(omitted.relations, "relation")),
		)
	}
	return lines
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// describeEdges returns the description of the picture for people who do not see it.
func describeEdges(d *diagram, lines []string) string {
	text := slices.Clone(lines)
	for i, e := range d.edges {
		if i == maxDescribedEdges {
			text = append(text, fmt.Sprintf("And %d more relations.", len(d.edges)-i))
			break
		}
		text = append(text, d.describeEdge(e)+".")
	}
	return strings.Join(text, "\n")
}

func (s *scene) shift(dx, dy float64) {
	for i := range s.groups {
		s.groups[i].shift(dx, dy)
	}
}

func (g *group) shift(dx, dy float64) {
	for i := range g.items {
		it := &g.items[i]
		it.at.x, it.at.y = it.at.x+dx, it.at.y+dy
		for k := range it.path {
			for j := range it.path[k].p {
				p := &it.path[k].p[j]
				p.x, p.y = p.x+dx, p.y+dy
			}
		}
	}
}

// legendEntry is a sample with its meaning.
type legendEntry struct {
	name  string
	items []item
	width float64 // of the sample
}

// newLegend explains the shapes and lines of the picture, in rows of the given width. It also returns its height.
func newLegend(d *diagram, figures []*figure, width float64) (group, float64) {
	g := group{}
	x, y := 0.0, legendLine/2
	place := func(e legendEntry) {
		w := e.width + 6 + textWidth(e.name, legendText, false)
		if x > 0 && x+w > width {
			x, y = 0, y+legendLine
		}
		sample := group{items: e.items}
		sample.shift(x, y)
		g.items = append(g.items, sample.items...)
		g.items = append(g.items, item{
			text: e.name, at: point{x + e.width + 6, y + 3.5}, size: legendText, fill: black,
		})
		x += w + 18
	}
	for _, e := range nodeLegend(figures) {
		place(e)
	}
	if relations := edgeLegend(d); len(relations) > 0 {
		x, y = 0, y+legendLine
		for _, e := range relations {
			place(e)
		}
	}
	if len(g.items) == 0 {
		return g, 0
	}
	return g, y + legendLine/2
}

func nodeLegend(figures []*figure) []legendEntry {
	var entries []legendEntry
	known := map[string]bool{}
	add := func(name string, items ...item) {
		if !known[name] {
			known[name] = true
			entries = append(entries, legendEntry{name, items, 30})
		}
	}
	var failed, invalid, focus bool
	for _, f := range figures {
		var items []item
		for i, p := range f.shape.outline(15, 0, 30, 16+f.shape.textOffset()) {
			it := item{path: p, fill: none, stroke: f.stroke, width: 1.2, dash: f.dash}
			if i == 0 {
				it.fill = f.fill
			}
			items = append(items, it)
		}
		add(f.name, items...)
		focus = focus || f.isFocus
		failed = failed || len(f.problems) > 0 && !f.isInvalid
		invalid = invalid || f.isInvalid
	}
	for _, mark := range []struct {
		shown bool
		name  string
		item
	}{
		{failed, "did not succeed", item{path: shapeBox.outline(15, 0, 30, 14)[0], fill: none, stroke: red, width: 2}},
		{
			invalid, "invalidated",
			item{path: shapeEllipse.outline(15, 0, 30, 14)[0], fill: none, stroke: red, width: 2, dash: dashed},
		},
		{focus, "asked for", item{path: shapeBox.outline(15, 0, 30, 14)[0], fill: none, stroke: highlight, width: 3}},
	} {
		if mark.shown {
			add(mark.name, mark.item)
		}
	}
	return entries
}

func edgeLegend(d *diagram) []legendEntry {
	var used [relationCount]bool
	for _, e := range d.edges {
		used[e.rel] = true
	}
	var entries []legendEntry
	for rel, s := range edgeStyles {
		if used[rel] {
			entries = append(entries, legendEntry{s.name, []item{
				{path: openPath(0, 0, 30-arrowLength+1, 0), fill: none, stroke: s.colour, width: 1.3, dash: s.dash},
				{
					path: polygon(30, 0, 30-arrowLength, -arrowWidth, 30-arrowLength, arrowWidth), fill: s.colour,
					stroke: none,
				},
			}, 30})
		}
	}
	return entries
}

// draw draws the edges first, then the nodes over them, and the frame.
func (d *drawing) draw(o *Options, omitted omission) *scene {
	s := &scene{w: d.w, h: d.h}
	for _, c := range d.components {
		s.groups = append(s.groups, c.drawEdges(d.diagram, o)...)
	}
	for _, f := range d.figures {
		s.groups = append(s.groups, f.draw(d.diagram, o))
	}
	s.addFrame(d.diagram, o, d.figures, omitted)
	return s
}
