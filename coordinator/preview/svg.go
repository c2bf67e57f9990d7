package preview

import (
	"bufio"
	"encoding/base64"
	"encoding/xml"
	"io"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/xmltext"
)

// A small SVG file can keep a browser busy for hours: an element can draw others many times, and these again others. So
// the cost of drawing is estimated here, too high rather than too low. Plots of gnuplot and matplotlib draw each
// marker and each letter with <use>, and stay far below the limits.
const (
	maxSVG       = 2 << 20  // bytes of a file
	maxDrawn     = 10 << 20 // cost of a file: bytes of elements, each time they are drawn
	elementCost  = 50       // of an element without attributes
	pixelsPerOne = 10       // pixels of an embedded image that cost as much as a byte
	maxStyle     = 10 << 10 // bytes of a style sheet: each of its rules is compared with each element
	minDashes    = 0.5      // length of a pattern of dashes
)

const svgSpace = "http://www.w3.org/2000/svg"

// svgElements are the elements that a plot may have. The value is set for those that others may refer to with url().
// Filters and patterns can be defined, as gnuplot always does, but not used. Scripts never run in an <img>.
var svgElements = map[string]bool{
	"clipPath": true, "linearGradient": true, "radialGradient": true,
	"svg": false, "g": false, "defs": false, "symbol": false, "use": false, "a": false, "switch": false, "image": false,
	"title": false, "desc": false, "metadata": false, "style": false, "script": false, "stop": false,
	"path": false, "line": false, "polyline": false, "polygon": false, "rect": false, "circle": false, "ellipse": false,
	"text": false, "tspan": false,
	"filter": false, "feFlood": false, "feComposite": false, "pattern": false, "marker": false, "mask": false,
}

var (
	// costlyStyle finds filters, and what can hide them: escapes, and rules such as @import.
	costlyStyle = lazyregexp.New(`(?i)\\|@|\bfilter\s*:\s*[^n\s]`)
	styleURL    = lazyregexp.New(`(?i)url\(\s*["']?\s*(#?)([^"')]*)`)
	dashes      = lazyregexp.New(`(?i)stroke-dasharray\s*:([^;}]*)`)

	// longLine finds what makes a line long in comparison with its dashes: coordinates from 100,000 on, and scaling.
	longLine = lazyregexp.New(`(?s)(^|[;{\s])(d|points|[cr]?[xy][12]?|r|width|height)\s*:` +
		`(.*[^.\d])?(\d{6}|[.\d]+[eE]\+?\d)|non-scaling-stroke`)
)

// svgNode is an element of an SVG file.
type svgNode struct {
	name     string
	cost     int64 // of itself; after total, with all that it draws
	isKnown  bool  // total has been called
	children []*svgNode
	uses     []string // ids of elements that it draws
	styles   []string // ids of elements that it refers to with url()
}

// svgScan reads an SVG file.
type svgScan struct {
	ids                    map[string]*svgNode
	open                   []*svgNode
	isCostly               bool
	hasDashes, hasLongLine bool
}

// isCostlySVG reports whether a browser may need very long to draw an SVG file. It is also true for a damaged file.
func isCostlySVG(in *input) bool {
	if in.file.Size > maxSVG || in.hold.Add(32*int(in.file.Size)) != nil { // each <g/> is a node
		return true
	}
	s := svgScan{ids: map[string]*svgNode{}, open: []*svgNode{{}}}
	d := usertext.NewXMLDecoder(bufio.NewReaderSize(io.NewSectionReader(in, 0, in.file.Size), pageSize))
	for !s.isCostly {
		token, err := d.Token()
		if err == io.EOF {
			return s.hasDashes && s.hasLongLine || s.total(s.open[0]) > maxDrawn
		}
		if err != nil {
			return true
		}
		s.add(token)
	}
	return true
}

func (s *svgScan) add(token xml.Token) {
	parent := s.open[len(s.open)-1]
	switch t := token.(type) {
	case xml.StartElement:
		n := s.newNode(t)
		parent.children = append(parent.children, n)
		s.open = append(s.open, n)
		s.isCostly = s.isCostly || len(s.open) > xmltext.MaxDepth
	case xml.EndElement:
		s.open = s.open[:len(s.open)-1]
	case xml.CharData:
		if parent.name == "script" {
			return
		}
		if parent.cost += int64(len(t)); parent.name == "style" {
			s.addStyle(parent, string(t))
			s.isCostly = s.isCostly || parent.cost > maxStyle || len(parent.styles) > 0
		}
	case xml.Directive:
		s.isCostly = s.isCostly || strings.Contains(string(t), "[") // it defines entities
	case xml.ProcInst:
		s.isCostly = s.isCostly || t.Target != "xml" // a style sheet
	}
}

func (s *svgScan) newNode(e xml.StartElement) *svgNode {
	n := &svgNode{name: e.Name.Local, cost: elementCost}
	if _, ok := svgElements[n.name]; e.Name.Space == svgSpace && !ok || strings.HasSuffix(e.Name.Space, "/xhtml") {
		s.isCostly = true
	}
	for _, a := range e.Attr {
		n.cost += int64(len(a.Value))
		switch {
		case a.Name.Local == "id":
			if s.ids[a.Value] == nil {
				s.ids[a.Value] = n
			}
		case a.Name.Local == "href":
			s.addLink(n, strings.Join(strings.Fields(a.Value), ""))
		case a.Name.Local == "style":
			s.addStyle(n, a.Value)
		case a.Name.Space == "" && !strings.HasPrefix(a.Name.Local, "on"):
			s.addStyle(n, a.Name.Local+":"+a.Value)
		}
	}
	return n
}

// addLink adds what an element draws. Browsers load no other files for an <img>, but they draw embedded ones.
func (s *svgScan) addLink(n *svgNode, link string) {
	if id, found := strings.CutPrefix(link, "#"); found && n.name != "a" {
		n.uses = append(n.uses, id)
	}
	if !strings.HasPrefix(strings.ToLower(link), "data:") {
		return
	}
	mediaType, data, _ := strings.Cut(link[len("data:"):], ";base64,")
	readSize := imageSizes[mediaType]
	if readSize == nil {
		s.isCostly = true
		return
	}
	size, err := readSize(base64.NewDecoder(base64.StdEncoding, strings.NewReader(data)))
	n.cost += min(int64(size.Width)*int64(size.Height)/pixelsPerOne, maxDrawn+1)
	s.isCostly = s.isCostly || err != nil
}

// addStyle checks CSS, or an attribute that is written like it.
func (s *svgScan) addStyle(n *svgNode, css string) {
	s.isCostly = s.isCostly || costlyStyle.MatchString(css)
	s.hasLongLine = s.hasLongLine || longLine.MatchString(css)
	for _, found := range styleURL.FindAllStringSubmatch(css, -1) {
		n.styles = append(n.styles, found[2])
		s.isCostly = s.isCostly || found[1] == ""
	}

	for _, found := range dashes.FindAllStringSubmatch(css, -1) {
		length := 0.0
		for _, dash := range strings.FieldsFunc(found[1], func(r rune) bool { return r == ',' || r <= ' ' }) {
			number, err := strconv.ParseFloat(strings.TrimSuffix(dash, "px"), 64)
			if s.isCostly = s.isCostly || err != nil && dash != "none"; err == nil {
				length += number
				s.hasDashes = true
			}
		}
		s.isCostly = s.isCostly || length > 0 && length < minDashes
	}
}

// total returns the cost of an element with all that it draws. It is too large for an element that draws itself.
func (s *svgScan) total(n *svgNode) int64 {
	if n.isKnown {
		return n.cost
	}
	own := n.cost
	n.isKnown, n.cost = true, maxDrawn+1 // until the result is known
	for _, child := range n.children {
		own += s.total(child)
	}
	for _, id := range n.uses {
		if used := s.ids[id]; used != nil {
			own += s.total(used)
		}
	}
	for _, id := range n.styles {
		used := s.ids[id]
		if used == nil {
			continue
		}
		if own += s.total(used); !svgElements[used.name] {
			own = maxDrawn + 1
		}
	}
	n.cost = min(own, maxDrawn+1)
	return n.cost
}
