package picture

import (
	"cmp"
	"math"
	"slices"
)

// maxLabelledEdges is the largest number of edges with which a picture has labels at its edges.
const maxLabelledEdges = 100

// component is a connected part of the diagram. Each has its own layout.
type component struct {
	figures []*figure
	edges   []*edge
	*layout
	w, h float64
	x, y float64 // of the top left corner
}

// drawing is a diagram with the position of everything.
type drawing struct {
	*diagram
	figures    []*figure
	components []*component
	w, h       float64
}

// layOut computes the size and position of everything in the diagram.
func (d *diagram) layOut(o *Options) *drawing {
	drawn := &drawing{diagram: d, figures: make([]*figure, len(d.nodes))}
	for i, n := range d.nodes {
		n.number = i
		drawn.figures[i] = d.newFigure(n, o.Attributes)
	}
	for _, e := range d.edges {
		if e.from == e.to {
			drawn.figures[e.from.number].loops = append(drawn.figures[e.from.number].loops, e)
		}
	}

	drawn.components = d.findComponents(drawn.figures)
	for _, c := range drawn.components {
		c.layOut(o, len(d.edges) <= maxLabelledEdges)
	}
	drawn.w, drawn.h = placeComponents(drawn.components)
	for _, c := range drawn.components {
		c.placeFigures(o)
	}
	return drawn
}

// findComponents divides a diagram into its connected components.
func (d *diagram) findComponents(figures []*figure) []*component {
	leader := make([]int, len(figures))
	for i := range leader {
		leader[i] = i
	}
	find := func(i int) int {
		for leader[i] != i {
			leader[i] = leader[leader[i]]
			i = leader[i]
		}
		return i
	}

	for _, e := range d.edges {
		a, b := find(e.from.number), find(e.to.number)
		leader[max(a, b)] = min(a, b)
	}

	var components []*component
	of := map[int]*component{}
	for i, f := range figures {
		l := find(i)
		if of[l] == nil {
			of[l] = &component{}
			components = append(components, of[l])
		}
		of[l].figures = append(of[l].figures, f)
	}
	for _, e := range d.edges {
		if e.from != e.to {
			p := of[find(e.from.number)]
			p.edges = append(p.edges, e)
		}
	}
	return components
}

// layOut computes the layout of one component.
func (c *component) layOut(o *Options, labels bool) {
	vertical := o.Direction.isVertical()
	at := map[*node]int{}
	boxes := make([]box, len(c.figures))
	for i, f := range c.figures {
		at[f.node], boxes[i] = i, f.layoutBox(vertical)
	}

	arcs := make([]*arc, len(c.edges))
	for i, e := range c.edges {
		arcs[i] = &arc{from: at[e.from], to: at[e.to], kind: int(e.rel)}
		if e.rel.startsAtCause() {
			arcs[i].from, arcs[i].to = arcs[i].to, arcs[i].from
		}
		if labels {
			arcs[i].label = e.labelBox(vertical)
		}
	}

	c.layout = newLayout(boxes, arcs)
	c.w, c.h = c.extent()
	if vertical {
		c.w, c.h = c.h, c.w
	}
}

// labelLines returns the label of an edge: the relation, and its role or type.
func (e *edge) labelLines() []string {
	lines := []string{edgeStyles[e.rel].name}
	if len(e.details) > 0 {
		detail := e.details[0]
		if len(e.details) > 1 {
			detail += ", " + ellipsis
		}
		lines = append(lines, fit(detail, 96, sizeEdge, false))
	}
	return lines
}

func (e *edge) labelBox(vertical bool) box {
	w, h := 0.0, 0.0
	for _, line := range e.labelLines() {
		w, h = max(w, textWidth(line, sizeEdge, false)), h+sizeEdge+2
	}
	w, h = w+6, h+2
	if vertical {
		return box{h, w / 2, w / 2}
	}
	return box{w, h / 2, h / 2}
}

// margin is the space around components.
const margin = 24.0

// placeComponents places the components in rows, the highest first, in about the form of a page. It returns the size
// of all.
func placeComponents(components []*component) (w, h float64) {
	area, widest := 0.0, 0.0
	for _, p := range components {
		area += (p.w + margin) * (p.h + margin)
		widest = max(widest, p.w)
	}
	rowWidth := max(widest, math.Sqrt(area*1.8))

	x, y, rowHeight := 0.0, 0.0, 0.0
	for _, p := range slices.SortedStableFunc(slices.Values(components), func(a, b *component) int {
		return cmp.Compare(b.h, a.h)
	}) {
		if x > 0 && x+p.w > rowWidth {
			x, y, rowHeight = 0, y+rowHeight+margin, 0
		}
		p.x, p.y = x, y
		x, rowHeight = x+p.w+margin, max(rowHeight, p.h)
		w, h = max(w, x-margin), max(h, y+rowHeight)
	}
	return w, h
}

// scenePoint converts coordinates of the layout to those of the scene.
func (c *component) scenePoint(o *Options, u, v float64) point {
	length := c.w
	if o.Direction.isVertical() {
		length = c.h
	}
	if o.Direction.isReversed() {
		u = length - u
	}
	if o.Direction.isVertical() {
		u, v = v, u
	}
	return point{c.x + u, c.y + v}
}

// placeFigures sets the positions of the nodes of a component.
func (c *component) placeFigures(o *Options) {
	for i, f := range c.figures {
		at := c.scenePoint(o, c.boxes[i].u, c.boxes[i].v)
		f.x, f.y = at.x, at.y
	}
}
