// Package picture draws a provenance graph as SVG or PNG. Entities are ellipses, activities are rectangles, and agents
// are houses, in the colours of W3C PROV, or of the IVOA for the classes of its model. Edges point from effect to
// cause, as the relations of PROV do. A bundle is drawn as a folder without its content.
//
// A picture is made in four steps:
//
//   - diagram*.go: the graph becomes nodes and edges. If there are too many, groups of nodes are merged.
//   - layout*.go: each node gets a position. Causes are on one side and effects on the other.
//   - draw_*.go: nodes, edges and legend become a scene of simple shapes and texts (scene.go).
//   - svg.go, png.go: the scene is written.
//
// The same graph and options give the same bytes. The texts of the graph may come from anybody. The SVG has no scripts,
// styles, fonts or references to other files, so that any content security policy allows it.
package picture

import (
	"errors"
	"fmt"
	"io"

	"consort/shared/prov"
)

var (
	// ErrOption: an option has an invalid value.
	ErrOption = errors.New("bad picture option")
	// ErrTooLarge: the picture would not be legible in the largest permitted PNG.
	ErrTooLarge = errors.New("picture too large")
)

// Direction is where edges point, as in rankdir of Graphviz and GD of OPUS.
type Direction string

// The directions. With LR causes are on the right, with BT at the top.
const (
	LeftRight Direction = "LR"
	BottomTop Direction = "BT"
	TopBottom Direction = "TB"
	RightLeft Direction = "RL"
)

// Model is the vocabulary of the picture.
type Model string

// The models. ModelIVOA has names and colours for the classes and relations that the IVOA Provenance Data Model 1.0
// adds, such as Parameter, ActivityDescription and wasConfiguredBy.
const (
	ModelW3C  Model = "W3C"
	ModelIVOA Model = "IVOA"
)

const (
	// DefaultMaxNodes is the default of Options.MaxNodes.
	DefaultMaxNodes = 150
	// MaxNodesLimit is the largest permitted Options.MaxNodes.
	MaxNodesLimit = 1000
)

// Options change what is drawn. The zero Options are valid.
type Options struct {
	// Direction is where edges point; default LeftRight.
	Direction Direction
	// Attributes adds a note with its attributes to every node.
	Attributes bool
	// Model is the vocabulary; default ModelW3C.
	Model Model
	// Link returns the address that a node links to: http, https or relative. With any other address, or an empty one,
	// the node is not a link. PNG has no links.
	Link func(prov.QName) string
	// Title is written above the picture.
	Title string
	// MaxNodes is the largest number of nodes. If the graph has more, groups of nodes are merged.
	MaxNodes int
	// Focus lists the nodes to highlight. They are never merged.
	Focus []prov.QName
}

// WriteSVG draws a graph as SVG. Links have the href of SVG 2, all else is SVG 1.1.
func WriteSVG(w io.Writer, g *prov.Graph, o Options) error {
	s, err := draw(g, o)
	if err != nil {
		return fmt.Errorf("drawing provenance as SVG: %w", err)
	}
	if err := s.writeSVG(w); err != nil {
		return fmt.Errorf("drawing provenance as SVG: %w", err)
	}
	return nil
}

// WritePNG draws a graph as PNG of at most 4096 by 4096 pixels. A larger picture is scaled down, or refused with
// ErrTooLarge if it would not be legible. Characters that the font Go Regular lacks are shown as boxes.
func WritePNG(w io.Writer, g *prov.Graph, o Options) error {
	s, err := draw(g, o)
	if err != nil {
		return fmt.Errorf("drawing provenance as PNG: %w", err)
	}
	if err := s.writePNG(w); err != nil {
		return fmt.Errorf("drawing provenance as PNG: %w", err)
	}
	return nil
}

// Memory returns how many bytes are needed to draw a graph, without the pixels of a PNG.
func Memory(g *prov.Graph) int {
	const ofStatement = 140 // the average of nodes and edges, as measured
	return ofStatement * g.Len()
}

// omission counts what a picture does not show. total is the number of elements of the graph.
type omission struct{ total, elements, relations int }

// draw makes the picture of a graph as a scene.
func draw(g *prov.Graph, o Options) (*scene, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	d := newDiagram(g, o)
	total := len(d.nodes)
	d.collapse(o.MaxNodes)
	omitted := omission{total: total, elements: d.removeFarthest(o.MaxNodes), relations: d.removeMinorEdges(o.MaxNodes)}
	return d.layOut(&o).draw(&o, omitted), nil
}

// setDefaults sets the defaults, and returns an error for an invalid option.
func (o *Options) setDefaults() error {
	if o.Direction == "" {
		o.Direction = LeftRight
	}
	if o.Model == "" {
		o.Model = ModelW3C
	}
	if o.MaxNodes == 0 {
		o.MaxNodes = DefaultMaxNodes
	}
	switch o.Direction {
	case LeftRight, BottomTop, TopBottom, RightLeft:
	default:
		return fmt.Errorf("%w: unknown direction %.20q; supported: LR, BT, TB, RL", ErrOption, o.Direction)
	}
	if o.Model != ModelW3C && o.Model != ModelIVOA {
		return fmt.Errorf("%w: unknown model %.20q; supported: W3C, IVOA", ErrOption, o.Model)
	}
	if o.MaxNodes < 1 || o.MaxNodes > MaxNodesLimit {
		return fmt.Errorf("%w: the maximum of %d nodes must be between 1 and %d", ErrOption, o.MaxNodes, MaxNodesLimit)
	}
	return nil
}

// isVertical reports whether edges point up or down.
func (d Direction) isVertical() bool { return d == BottomTop || d == TopBottom }

// isReversed reports whether edges point left or up.
func (d Direction) isReversed() bool { return d == BottomTop || d == RightLeft }
