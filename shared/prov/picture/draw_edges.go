package picture

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

const (
	straightEnd = 11.0 // edges are straight this far before a layer, which leaves room for an arrowhead
	arrowLength = 8.0
	arrowWidth  = 3.6
	portGap     = 7.0 // between edges of different relations at the same side of a node
)

// trackKey identifies a track.
type trackKey struct {
	to      *vertex
	rel     relation
	flipped bool
}

// track is a set of edges of one relation that lead to the same node. They join on their way, and are drawn as one
// path.
type track struct {
	trackKey
	arcs  []*arc
	edges []*edge
}

// portKey identifies the point where the edges of one relation meet a side of a node.
type portKey struct {
	v       *vertex
	rel     relation
	flipped bool
	after   bool // the side towards the causes
}

// edgeDrawer draws the edges of a component.
type edgeDrawer struct {
	*component
	o     *Options
	ports map[portKey]float64 // distance from the axis of the node
	thick []float64           // thickness of each layer
}

// drawEdges draws the edges of a component, track by track.
func (c *component) drawEdges(d *diagram, o *Options) []group {
	r := &edgeDrawer{component: c, o: o, thick: make([]float64, len(c.layers))}
	for i, layer := range c.layers {
		r.thick[i] = thickness(layer)
	}

	var tracks []*track
	byKey := map[trackKey]*track{}
	for i, a := range c.arcs {
		key := trackKey{c.boxes[a.to], c.edges[i].rel, a.flipped}
		if byKey[key] == nil {
			byKey[key] = &track{trackKey: key}
			tracks = append(tracks, byKey[key])
		}
		byKey[key].arcs = append(byKey[key].arcs, a)
		byKey[key].edges = append(byKey[key].edges, c.edges[i])
	}

	r.spreadPorts(tracks)
	var groups []group
	for _, t := range tracks {
		groups = append(groups, r.drawTrack(d, t))
	}

	for _, f := range c.figures {
		for i, e := range f.loops {
			groups = append(groups, f.drawLoop(d, e, i))
		}
	}
	return groups
}

// spreadPorts distributes the ports of a side of a node, in the order of the positions from which their edges come.
func (r *edgeDrawer) spreadPorts(tracks []*track) {
	type mean struct{ sum, n float64 }
	means := map[portKey]mean{}
	sides := map[[2]any][]portKey{}
	add := func(k portKey, v float64) {
		m, ok := means[k]
		if !ok {
			side := [2]any{k.v, k.after}
			sides[side] = append(sides[side], k)
		}
		means[k] = mean{m.sum + v, m.n + 1}
	}

	for _, t := range tracks {
		for _, a := range t.arcs {
			n := len(a.chain)
			add(portKey{a.chain[0], t.rel, t.flipped, true}, a.chain[1].v)
			add(portKey{a.chain[n-1], t.rel, t.flipped, false}, a.chain[n-2].v)
		}
	}

	r.ports = map[portKey]float64{}
	for _, keys := range sides {
		slices.SortStableFunc(keys, func(a, b portKey) int {
			return cmp.Or(cmp.Compare(means[a].sum/means[a].n, means[b].sum/means[b].n), cmp.Compare(a.rel, b.rel))
		})

		f := r.figures[keys[0].v.boxIndex]
		room := f.h
		if r.o.Direction.isVertical() {
			room = f.w
		}
		gap := min(portGap, 0.6*room/float64(len(keys)))
		for i, k := range keys {
			r.ports[k] = gap * (float64(i) - float64(len(keys)-1)/2)
		}
	}
}

// pen draws a path in the coordinates of the layout.
type pen struct {
	*edgeDrawer
	path
}

func (p *pen) pointAt(u, v float64) point { return p.scenePoint(p.o, u, v) }

// drawTrack draws the edges of a track. Common parts are drawn once.
func (r *edgeDrawer) drawTrack(d *diagram, t *track) group {
	s := edgeStyles[t.rel]
	g := group{role: roleEdge, title: d.describeTrack(t)}
	p := &pen{edgeDrawer: r}

	drawn := map[*vertex]bool{}
	var heads, labels []item
	atStart := t.flipped != t.rel.startsAtCause()
	for i, a := range t.arcs {
		heads = append(heads, p.drawArc(a, t, drawn, atStart, i == 0)...)
		if len(a.chain) > 2 && a.chain[1].label == a {
			labels = append(labels, r.drawLabel(a, t.edges[i])...)
		}
	}

	g.items = append(g.items, item{path: p.path, fill: none, stroke: s.colour, width: 1.3, dash: s.dash})
	for i := range heads {
		heads[i].fill, heads[i].stroke = s.colour, none
	}
	g.items = append(append(g.items, heads...), labels...)
	return g
}

// drawArc draws an arc until it joins a part that is already drawn. It returns the arrowheads. v and w are neighbours
// in the chain of the arc, and v0 and w0 are the coordinates at which it meets them.
func (p *pen) drawArc(a *arc, t *track, drawn map[*vertex]bool, atStart, first bool) []item {
	var heads []item
	v := a.chain[0]
	v0 := v.v + p.ports[portKey{v, t.rel, t.flipped, true}]
	u0 := v.u + p.edgeEnd(v, v0-v.v, false)
	if atStart {
		heads = append(heads, p.arrowhead(u0, v0, 1))
		u0 += arrowLength - 1
	}

	at := p.pointAt(u0, v0)
	p.move(at.x, at.y)

	for _, w := range a.chain[1:] {
		w0 := w.v
		if w == t.to {
			w0 += p.ports[portKey{w, t.rel, t.flipped, false}]
		}
		way, folded := p.lanes[laneKey{w, int(t.rel), t.flipped}]
		if folded {
			p.drawLane(way, v, w, v0, w0, drawn[w])
		} else {
			p.drawSpan(v, w, v0, w0)
		}
		if drawn[w] {
			return heads
		}
		drawn[w] = w != t.to || folded
		v, v0 = w, w0
	}

	end := v.u - p.edgeEnd(v, v0-v.v, true)
	if !atStart {
		if first {
			heads = append(heads, p.arrowhead(end, v0, -1))
		}
		end -= arrowLength - 1
	}
	at = p.pointAt(end, v0)
	p.line(at.x, at.y)
	return heads
}

// drawSpan draws from the border of one layer to that of the next.
func (p *pen) drawSpan(v, w *vertex, v0, w0 float64) {
	left, right := p.layerBorders(v, w)
	at := p.pointAt(left, v0)
	p.line(at.x, at.y)
	if math.Abs(v0-w0) < 0.05 {
		at = p.pointAt(right, w0)
		p.line(at.x, at.y)
		return
	}
	mid := (left + right) / 2
	p.curve(p.pointAt(mid, v0), p.pointAt(mid, w0), p.pointAt(right, w0))
}

// layerBorders returns the end of the layer of v, and the beginning of the layer of w.
func (p *pen) layerBorders(v, w *vertex) (left, right float64) {
	left, right = v.u+p.thick[v.layer]/2, w.u-p.thick[w.layer]/2
	if v.boxIndex >= 0 {
		left += straightEnd
	}
	if w.boxIndex >= 0 {
		right -= straightEnd
	}
	return left, right
}

// edgeEnd returns how far from the middle of a node an edge ends. before means the side towards the effects.
func (r *edgeDrawer) edgeEnd(v *vertex, off float64, before bool) float64 {
	f := r.figures[v.boxIndex]
	return f.shape.edgeEnd(f.w, f.h, off, r.o.Direction.isVertical(), before != r.o.Direction.isReversed())
}

// arrowhead returns an arrowhead with its tip at (u, v). side is 1 or -1: the direction along u in which the
// rest is.
func (r *edgeDrawer) arrowhead(u, v, side float64) item {
	tip := r.scenePoint(r.o, u, v)
	a := r.scenePoint(r.o, u+side*arrowLength, v-arrowWidth)
	b := r.scenePoint(r.o, u+side*arrowLength, v+arrowWidth)
	return item{path: polygon(tip.x, tip.y, a.x, a.y, b.x, b.y)}
}

// drawLabel writes the name of an edge on a white background.
func (r *edgeDrawer) drawLabel(a *arc, e *edge) []item {
	v := a.chain[1]
	at := r.scenePoint(r.o, v.u, v.v)
	w, h := v.thickness, v.before+v.after
	if r.o.Direction.isVertical() {
		w, h = h, w
	}
	items := []item{{path: shapeBox.outline(at.x, at.y, w-2, h-1)[0], fill: white, stroke: none}}
	for i, line := range e.labelLines() {
		y := at.y - h/2 + float64(i+1)*(sizeEdge+2) - 1.5
		items = append(items, item{
			text: line, at: point{at.x, y}, size: sizeEdge, fill: edgeStyles[e.rel].colour, anchor: middle,
		})
	}
	return items
}

// drawLoop draws an edge from a node to itself above the node.
func (f *figure) drawLoop(d *diagram, e *edge, i int) group {
	n := float64(len(f.loops))
	off := (float64(i) - (n-1)/2) * max(0, min(8, (f.w-28)/n))
	x, y := f.x+off, f.y-f.shape.edgeEnd(f.w, f.h, off, true, true)

	var p path
	p.move(x-8, y+1)
	p.curve(point{x - 14, y - loopHeight}, point{x + 14, y - loopHeight}, point{x + 8, y - arrowLength + 1})

	s := edgeStyles[e.rel]
	return group{role: roleEdge, title: d.describeEdge(e), items: []item{
		{path: p, fill: none, stroke: s.colour, width: 1.3, dash: s.dash},
		{
			path: polygon(x+8, y+1, x+8-arrowWidth, y-arrowLength+1, x+8+arrowWidth, y-arrowLength+1), fill: s.colour,
			stroke: none,
		},
	}}
}

// describeEdge returns a relation as a sentence.
func (d *diagram) describeEdge(e *edge) string {
	from, _ := d.labels(e.from)
	to, _ := d.labels(e.to)
	text := from + " " + edgeStyles[e.rel].name + " " + to
	if len(e.details) > 0 {
		text += " (" + strings.Join(e.details, ", ") + ")"
	}
	return text
}

// describeTrack returns the relations of a track as sentences.
func (d *diagram) describeTrack(t *track) string {
	var lines []string
	for i, e := range t.edges {
		if i == maxTooltipLines {
			lines = append(lines, ellipsis)
			break
		}
		lines = append(lines, d.describeEdge(e))
	}
	return strings.Join(lines, "\n")
}

// drawLane draws along a lane from v to w. If the end of the lane is already drawn, it stops there.
func (p *pen) drawLane(way lane, v, w *vertex, v0, w0 float64, joins bool) {
	left, right := p.layerBorders(v, w)
	turns := [][2]float64{
		{left, v0}, {way.right, v0}, {way.right, way.gutter}, {way.left, way.gutter}, {way.left, w0}, {right, w0},
	}
	if joins {
		turns = turns[:3]
	}

	for i := 1; i < len(turns)-1; i++ {
		a, b, c := turns[i-1], turns[i], turns[i+1]
		in, out := pointTowards(b, a), pointTowards(b, c)
		corner := p.pointAt(b[0], b[1])
		at := p.pointAt(in[0], in[1])
		p.line(at.x, at.y)
		p.curve(corner, corner, p.pointAt(out[0], out[1]))
	}

	end := turns[len(turns)-1]
	at := p.pointAt(end[0], end[1])
	p.line(at.x, at.y)
}

// pointTowards returns a point on the way from a to b, near a.
func pointTowards(a, b [2]float64) [2]float64 {
	d := math.Hypot(b[0]-a[0], b[1]-a[1])
	if d == 0 {
		return a
	}
	t := min(laneCurve, d/2) / d
	return [2]float64{a[0] + (b[0]-a[0])*t, a[1] + (b[1]-a[1])*t}
}
