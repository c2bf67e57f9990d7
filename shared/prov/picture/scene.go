package picture

import "math"

// scene is a picture as simple shapes and texts, in pixels from the top left corner. Later items are drawn over
// earlier ones.
type scene struct {
	w, h        float64
	title, desc string
	groups      []group
}

// group has the items of a node, of the edges of a track, or of a part of the frame.
type group struct {
	role  role
	href  string // address that a node links to
	title string // full text, shown when pointed at
	items []item
}

// role is the meaning of a group for people who do not see the picture.
type role uint8

const (
	roleFrame role = iota // title and description of the picture contain its text
	roleEdge
	roleNode
)

// item is a text, or a shape if text is empty.
type item struct {
	path   path
	fill   colour
	stroke colour
	width  float64
	dash   []float64

	text   string
	at     point // of the baseline
	size   float64
	bold   bool
	anchor anchor
}

type anchor uint8

const (
	start anchor = iota
	middle
)

// colour is 0xRRGGBB, or none.
type colour int32

const (
	none      colour = -1
	white     colour = 0xFFFFFF
	black     colour = 0x1A1A1A
	grey      colour = 0x5A5A5A
	red       colour = 0x8B0014
	highlight colour = 0x0B57D0
)

type point struct{ x, y float64 }

// pathStep is one command of a path: 'M' or 'L' with one point, 'C' with three, or 'Z' with none.
type pathStep struct {
	op byte
	p  [3]point
}

type path []pathStep

func (p *path) move(x, y float64) { *p = append(*p, pathStep{op: 'M', p: [3]point{{x, y}}}) }
func (p *path) line(x, y float64) { *p = append(*p, pathStep{op: 'L', p: [3]point{{x, y}}}) }
func (p *path) curve(a, b, c point) {
	*p = append(*p, pathStep{op: 'C', p: [3]point{a, b, c}})
}
func (p *path) close() { *p = append(*p, pathStep{op: 'Z'}) }

// points returns the points that the command uses.
func (s *pathStep) points() []point {
	switch s.op {
	case 'C':
		return s.p[:]
	case 'Z':
		return nil
	}
	return s.p[:1]
}

// polygon returns a closed path through points given as x, y, x, y.
func polygon(xy ...float64) path {
	var p path
	p.move(xy[0], xy[1])
	for i := 2; i < len(xy); i += 2 {
		p.line(xy[i], xy[i+1])
	}
	p.close()
	return p
}

// kappa is the distance of the control points with which a cubic curve is a quarter of a circle.
const kappa = 0.5522847498

func ellipse(x, y, rx, ry float64) path {
	var p path
	kx, ky := rx*kappa, ry*kappa
	p.move(x+rx, y)
	p.curve(point{x + rx, y + ky}, point{x + kx, y + ry}, point{x, y + ry})
	p.curve(point{x - kx, y + ry}, point{x - rx, y + ky}, point{x - rx, y})
	p.curve(point{x - rx, y - ky}, point{x - kx, y - ry}, point{x, y - ry})
	p.curve(point{x + kx, y - ry}, point{x + rx, y - ky}, point{x + rx, y})
	p.close()
	return p
}

// shape is the form of a node.
type shape uint8

const (
	shapeEllipse shape = iota
	shapeBox
	shapeHouse
	shapeNote
	shapeCube
	shapeTrapezium // wide at the bottom
	shapeFunnel    // wide at the top
	shapeFolder
	shapeStack // for groups of nodes
)

const (
	roof  = 9.0 // height of the roof of a house, the tab of a folder, the fold of a note and the depth of a cube
	slant = 12.0
)

// outline returns the paths of a shape around (x, y). Only the first one is filled.
func (s shape) outline(x, y, w, h float64) []path {
	l, r, t, b := x-w/2, x+w/2, y-h/2, y+h/2
	switch s {
	case shapeEllipse:
		return []path{ellipse(x, y, w/2, h/2)}
	case shapeHouse:
		return []path{polygon(x, t, r, t+roof, r, b, l, b, l, t+roof)}
	case shapeNote:
		return []path{polygon(l, t, r-roof, t, r, t+roof, r, b, l, b), openPath(r-roof, t, r-roof, t+roof, r, t+roof)}
	case shapeCube:
		d := roof / 2
		return []path{
			polygon(l, t+d, l+d, t, r, t, r, b-d, r-d, b, l, b), openPath(l, t+d, r-d, t+d, r-d, b),
			openPath(r-d, t+d, r, t),
		}
	case shapeTrapezium:
		return []path{polygon(l+slant, t, r-slant, t, r, b, l, b)}
	case shapeFunnel:
		return []path{polygon(l, t, r, t, r-slant, b, l+slant, b)}
	case shapeFolder:
		return []path{polygon(l, t, l+w/3, t, l+w/3+roof, t+roof, r, t+roof, r, b, l, b)}
	case shapeStack:
		border := polygon(l, t, r-6, t, r-6, t+3, r-3, t+3, r-3, t+6, r, t+6,
			r, b, l+6, b, l+6, b-3, l+3, b-3, l+3, b-6, l, b-6)
		return []path{border, openPath(l+3, b-6, r-6, b-6, r-6, t+3), openPath(l+6, b-3, r-3, b-3, r-3, t+6)}
	}
	return []path{polygon(l, t, r, t, r, b, l, b)}
}

// openPath returns an open path through points given as x, y, x, y.
func openPath(xy ...float64) path {
	p := polygon(xy...)
	return p[:len(p)-1]
}

// sizeAround returns the size of a shape that contains a text of size w by h.
func (s shape) sizeAround(w, h float64) (float64, float64) {
	switch s {
	case shapeEllipse: // the corners of the text lie within the ellipse
		height := h + 18
		q := h / height
		return w/math.Sqrt(1-q*q) + 10, height
	case shapeHouse:
		return w + 20, h + 12 + roof
	case shapeTrapezium, shapeFunnel:
		return w + 2*slant + 8, h + 12
	case shapeFolder:
		return w + 18, h + 12 + roof
	case shapeNote:
		return w + 14 + roof, h + 14
	}
	return w + 22, h + 14
}

// textOffset returns how far the text is below the middle of the shape.
func (s shape) textOffset() float64 {
	if s == shapeHouse || s == shapeFolder {
		return roof / 2
	}
	return 0
}

// edgeEnd returns the distance from the middle of a shape at which an edge ends. The edge runs along x or y, at a
// distance o from the middle. before means that it comes from the side with smaller coordinates.
func (s shape) edgeEnd(w, h, o float64, vertical, before bool) float64 {
	along, across := w/2, h/2
	if vertical {
		along, across = across, along
	}
	q := min(math.Abs(o)/across, 1)
	switch {
	case s == shapeEllipse:
		return along * math.Sqrt(1-q*q)
	case s == shapeHouse && vertical && before:
		return along - roof*q
	case (s == shapeTrapezium || s == shapeFunnel) && !vertical:
		wide := o / h // -1/2 at the top
		if s == shapeFunnel {
			wide = -wide
		}
		return along - slant*(0.5-wide)
	case s == shapeFolder && vertical && before && o > -w/6:
		return along - roof
	}
	return along
}
