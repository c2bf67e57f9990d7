package picture

import (
	"slices"

	"consort/shared/prov"
)

// nodeStyle is how nodes of one kind look.
type nodeStyle struct {
	name   string // in the legend
	shape  shape
	fill   colour
	stroke colour
	dash   []float64
}

// The colours of W3C PROV for its three kinds, and those of the IVOA for the classes of its model. Borders are darker,
// for contrast with white.
var (
	styleEntity   = nodeStyle{name: "entity", shape: shapeEllipse, fill: 0xFFFC87, stroke: 0x767600}
	styleActivity = nodeStyle{name: "activity", shape: shapeBox, fill: 0x9FB1FC, stroke: 0x0000FF}
	styleAgent    = nodeStyle{name: "agent", shape: shapeHouse, fill: 0xFED37F, stroke: 0x8A5500}
	styleBundle   = nodeStyle{name: "bundle", shape: shapeFolder, fill: 0xF0F8FF, stroke: 0x3A5F95}

	ivoaStyles = map[category]nodeStyle{
		categoryParameter:             {name: "parameter", shape: shapeNote, fill: 0x4CDD4C, stroke: 0x1E7A1E},
		categoryConfig:                {name: "configuration file", shape: shapeCube, fill: 0x4CDD4C, stroke: 0x1E7A1E},
		categoryDefinition:            descriptionStyle("activity description", shapeBox),
		categoryParameterDescription:  descriptionStyle("parameter description", shapeNote),
		categoryUsageDescription:      descriptionStyle("usage description", shapeFunnel),
		categoryGenerationDescription: descriptionStyle("generation description", shapeTrapezium),
		categoryConfigDescription:     descriptionStyle("configuration file description", shapeCube),
		categoryEntityDescription:     descriptionStyle("entity description", shapeEllipse),
	}
)

func descriptionStyle(name string, shape shape) nodeStyle {
	return nodeStyle{name: name, shape: shape, fill: 0xFF7C47, stroke: 0xA63A00}
}

// styleOf returns the style of a node in the model of the picture.
func (d *diagram) styleOf(n *node) nodeStyle {
	style := styleEntity
	switch n.kind {
	case prov.Activity:
		style = styleActivity
	case prov.Agent:
		style = styleAgent
	}
	if n.category == categoryBundle {
		style = styleBundle
	}
	if special, ok := ivoaStyles[n.category]; ok && d.model == ModelIVOA {
		style = special
	}
	switch {
	case n.group != nil:
		style.name, style.shape = "several "+plurals[n.kind], shapeStack
	case n.category == categoryRedacted:
		style.name, style.fill, style.stroke, style.dash = "redacted", 0xE2E2E2, grey, dotted
	case n.graph == nil && n.category != categoryBundle:
		style.name, style.fill, style.stroke, style.dash = "not described here", 0xEEEEEE, grey, dashed
	}
	return style
}

var plurals = map[prov.Kind]string{prov.Entity: "entities", prov.Activity: "activities", prov.Agent: "agents"}

// caption is one line of text in a node.
type caption struct {
	text     string
	size     float64
	bold     bool
	colour   colour
	hasCross bool // has a cross before the text
}

const (
	maxLabelWidth = 172.0
	maxNoteWidth  = 236.0
	maxNoteLines  = 9
	crossWidth    = 11.0
	noteGap       = 7.0
	loopHeight    = 16.0
)

// figure is a node as it is drawn.
type figure struct {
	*node
	nodeStyle
	captions              []caption
	w, h                  float64 // of the shape
	note                  []string
	noteWidth, noteHeight float64
	loops                 []*edge // edges from the node to itself
	x, y                  float64 // middle of the shape
}

func (c *caption) height() float64 { return c.size + 3 }

func (c *caption) width() float64 {
	w := textWidth(c.text, c.size, c.bold)
	if c.hasCross {
		w += crossWidth
	}
	return w
}

// newFigure fits the texts of a node, and computes the size of its shape.
func (d *diagram) newFigure(n *node, attributes bool) *figure {
	f := &figure{node: n, nodeStyle: d.styleOf(n)}
	f.addCaptions(d.labels(n))

	var w, h float64
	for i := range f.captions {
		w, h = max(w, f.captions[i].width()), h+f.captions[i].height()
	}
	f.w, f.h = f.shape.sizeAround(max(w, 24), h)
	if attributes || n.isStep {
		f.addNote()
	}
	return f
}

// addCaptions adds name, subtitle and problems of the node.
func (f *figure) addCaptions(name, subtitle string) {
	if name == "" {
		name = f.id.String()
	}
	shorten := fit
	if name == f.id.Local {
		shorten = fitMiddle
	}
	name = shorten(name, maxLabelWidth, sizeLabel, true)
	f.captions = []caption{{text: name, size: sizeLabel, bold: true, colour: black}}

	if subtitle != "" {
		f.captions = append(f.captions, caption{text: fitSubtitle(subtitle), size: sizeSmall, colour: black})
	}
	for _, problem := range f.problems {
		problem = fit(problem, maxLabelWidth-crossWidth, sizeSmall, true)
		f.captions = append(f.captions, caption{text: problem, size: sizeSmall, bold: true, colour: red, hasCross: true})
	}
}

// fitSubtitle shortens a subtitle. A single word is an id, which is shortened in the middle.
func fitSubtitle(s string) string {
	if slices.Contains([]byte(s), ' ') {
		return fit(s, maxLabelWidth, sizeSmall, false)
	}
	return fitMiddle(s, maxLabelWidth, sizeSmall, false)
}

func (f *figure) addNote() {
	for _, line := range f.attributeLines(maxNoteLines, 120) {
		line = fit(line, maxNoteWidth, sizeSmall, false)
		f.note = append(f.note, line)
		f.noteWidth = max(f.noteWidth, textWidth(line, sizeSmall, false)+14)
	}
	f.noteHeight = float64(len(f.note))*(sizeSmall+3) + 8
}

// layoutBox returns the space that a figure needs in the layout, with its note and loops.
func (f *figure) layoutBox(vertical bool) box {
	loop := 0.0
	if len(f.loops) > 0 {
		loop = loopHeight
	}
	b := box{f.w, f.h/2 + loop, f.h / 2}
	if vertical {
		b = box{f.h + 2*loop, f.w / 2, f.w / 2}
	}
	if f.note == nil {
		return b
	}
	if vertical {
		return box{max(b.thickness, f.noteHeight), b.before, b.after + noteGap + f.noteWidth}
	}
	return box{max(b.thickness, f.noteWidth), b.before, b.after + noteGap + f.noteHeight}
}

// draw draws a node at its position.
func (f *figure) draw(d *diagram, o *Options) group {
	g := group{role: roleNode, title: d.tooltip(f.node), href: f.linkAddress(o)}
	if f.isFocus {
		for _, p := range f.shape.outline(f.x, f.y, f.w+9, f.h+9)[:1] {
			g.items = append(g.items, item{path: p, fill: none, stroke: highlight, width: 3})
		}
	}
	border := f.borderStyle()
	for i, p := range f.shape.outline(f.x, f.y, f.w, f.h) {
		border.path, border.fill = p, none
		if i == 0 {
			border.fill = f.fill
		}
		g.items = append(g.items, border)
	}
	g.items = append(g.items, f.drawCaptions()...)
	if f.note != nil {
		g.items = append(g.items, f.drawNote(o.Direction.isVertical())...)
	}
	return g
}

// borderStyle returns how the outline is drawn. Failed and invalidated nodes have a red border.
func (f *figure) borderStyle() item {
	b := item{stroke: f.stroke, width: 1.2, dash: f.dash}
	if len(f.problems) > 0 {
		b.stroke, b.width = red, 2
		if f.isInvalid {
			b.dash = dashed
		}
	}
	return b
}

func (f *figure) drawCaptions() []item {
	total := 0.0
	for i := range f.captions {
		total += f.captions[i].height()
	}

	var items []item
	y := f.y - total/2 + f.shape.textOffset()
	for i := range f.captions {
		c := &f.captions[i]
		y += c.height()

		it := item{
			text: c.text, at: point{f.x, y - c.size*0.28}, size: c.size, bold: c.bold, fill: c.colour, anchor: middle,
		}
		if c.hasCross {
			left, baseline := f.x-c.width()/2, it.at.y
			it.at.x, it.anchor = left+crossWidth, start
			for _, p := range []path{
				openPath(left, baseline-7, left+6, baseline-1), openPath(left, baseline-1, left+6, baseline-7),
			} {
				items = append(items, item{path: p, fill: none, stroke: c.colour, width: 1.8})
			}
		}
		items = append(items, it)
	}
	return items
}

// drawNote draws the note with the attributes below the shape or to its right, connected by a dotted line.
func (f *figure) drawNote(vertical bool) []item {
	x, y := f.x, f.y+f.h/2+noteGap+f.noteHeight/2
	connection := openPath(f.x, f.y+f.h/2, f.x, y-f.noteHeight/2)
	if vertical {
		x, y = f.x+f.w/2+noteGap+f.noteWidth/2, f.y
		connection = openPath(f.x+f.w/2, f.y, x-f.noteWidth/2, f.y)
	}

	items := []item{{path: connection, fill: none, stroke: grey, width: 1, dash: dotted}}
	for i, p := range shapeBox.outline(x, y, f.noteWidth, f.noteHeight) {
		fill := none
		if i == 0 {
			fill = 0xF4F4F4
		}
		items = append(items, item{path: p, fill: fill, stroke: 0x9A9A9A, width: 0.8})
	}

	for i, line := range f.note {
		at := point{x - f.noteWidth/2 + 7, y - f.noteHeight/2 + 4 + float64(i+1)*(sizeSmall+3) - 3}
		items = append(items, item{text: line, at: at, size: sizeSmall, fill: black})
	}
	return items
}
