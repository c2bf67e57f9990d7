// Package markdown shows the descriptions that authors write. They are CommonMark with tables, but without HTML, which
// stays text: <z> is a mean redshift. The manual and notebooks have rules of their own.
package markdown

import (
	"html"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	markdownhtml "github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
	"github.com/yuin/goldmark/v2/util"

	"consort/shared/lazyregexp"
)

// withoutHTML has the parsers and priorities of CommonMark, except for the two that find HTML.
var withoutHTML = parser.New(
	parser.WithDefaultParsers(false),
	parser.WithBlockParsers(
		util.Prioritized(parser.NewSetextHeadingParser(), 100),
		util.Prioritized(parser.NewThematicBreakParser(), 200),
		util.Prioritized(parser.NewListParser(), 300),
		util.Prioritized(parser.NewListItemParser(), 400),
		util.Prioritized(parser.NewCodeBlockParser(), 500),
		util.Prioritized(parser.NewATXHeadingParser(), 600),
		util.Prioritized(parser.NewFencedCodeBlockParser(), 700),
		util.Prioritized(parser.NewBlockquoteParser(), 800),
		util.Prioritized(parser.NewParagraphParser(), 1000),
	),
	parser.WithInlineParsers(
		util.Prioritized(parser.NewCodeSpanParser(), 100),
		util.Prioritized(parser.NewLinkParser(), 200),
		util.Prioritized(parser.NewAutoLinkParser(), 300),
		util.Prioritized(parser.NewEmphasisParser(), 500),
	),
	parser.WithParagraphTransformers(util.Prioritized(parser.LinkReferenceParagraphTransformer, 100)),
	parser.WithExtensions(extension.NewLinkifyParser(), extension.NewTableParser()),
)

var renderer = markdownhtml.New(WithTables())

// WithTables lets a renderer write tables for pages. Their content security policy forbids the style attributes with
// which goldmark would align cells.
func WithTables() markdownhtml.Option {
	alignment := extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)
	return markdownhtml.WithExtensions(extension.NewTableHTMLRenderer(alignment))
}

// Text returns a node that shows a string as it is.
func Text(s string) *ast.Text {
	return ast.NewText(text.NewSingleLineValue(s, text.IdentityDecoder))
}

// tooNested finds many marks of quotes and lists at the start of a line.
var tooNested = lazyregexp.New(`(?m)^(?:[ \t]*(?:>|[-+*][ \t]|\d+[.)][ \t])){20}`)

// IsCostly reports whether converting a text can need time or memory by the square of its size: deep nesting, a table
// whose short rows are filled up, many uses of one long link, or a paragraph full of marks. Show such a
// text as it is.
func IsCostly(text string) bool {
	columns := 0
	for line := range strings.Lines(text) {
		columns = max(columns, strings.Count(line, "|"))
	}
	return len(text) > 64<<10 || tooNested.MatchString(text) || columns*strings.Count(text, "\n") > 50_000 ||
		strings.Contains(text, "]:") && strings.Count(text, "[")*len(text) > 8<<20 || pairsOfMarks(text) > 300*len(text)
}

// pairsOfMarks returns how often the library may compare two marks of a paragraph, when it looks for the start of
// emphasis, or for the end of a link, a tag or code.
func pairsOfMarks(text string) (pairs int) {
	isLetter := func(line string, i int) bool {
		return i >= 0 && i < len(line) && line[i] < utf8.RuneSelf && util.IsAlphaNumeric(line[i])
	}
	marks := 0
	for line := range strings.Lines(text) {
		if strings.Trim(line, " \t\r\n") == "" {
			marks = 0
		}
		for i := range len(line) {
			switch c := line[i]; {
			case c == '_' && isLetter(line, i-1) && isLetter(line, i+1):
			case c == '(' && i > 0 && line[i-1] == ']':
				pairs += (len(line) - i) / 4
			case c == '[', c == '<', strings.IndexByte("*_~`", c) >= 0 && (i == 0 || line[i-1] != c):
				pairs, marks = pairs+marks, marks+1
			}
		}
	}
	return pairs
}

// HTML returns a description as HTML that is safe in a page. A single paragraph has no element around it.
func HTML(description string) string {
	if IsCostly(description) {
		return html.EscapeString(description)
	}
	source := []byte(description)
	document := Parse(withoutHTML, source)
	if document == nil {
		return html.EscapeString(description)
	}
	adapt(document, source)

	var out strings.Builder
	_ = renderer.Render(&out, source, document) // writing to memory cannot fail
	if document.ChildCount() == 1 && document.FirstChild().Kind() == ast.KindParagraph {
		return strings.TrimSuffix(strings.TrimPrefix(out.String(), "<p>"), "</p>\n")
	}
	return strings.ReplaceAll(out.String(), "<pre>", `<pre tabindex="0">`)
}

// Parse returns the tree of a text, or nil if the tree or its HTML would be far larger than the text.
func Parse(dialect parser.Parser, source []byte) ast.Node {
	if tableCells(string(source)) > 2*len(source) {
		return nil
	}
	document := dialect.Parse(source)
	if linkBytes(document, source) > len(source)+maxRepeated {
		return nil
	}
	return document
}

// maxRepeated is how many bytes links can repeat of the addresses and titles that they refer to.
const maxRepeated = 64 << 10

// tableCells returns at least the number of cells in the rows of all tables. The library fills up short rows.
func tableCells(source string) (cells int) {
	columns := 0
	for line := range strings.Lines(source) {
		if strings.Trim(line, " \t\r\n") == "" {
			columns = 0
		} else if strings.Trim(line, "|-:> \t\r\n\v\f") == "" {
			columns = max(columns, strings.Count(line, "|")+1)
		}
		cells += columns
	}
	return cells
}

func linkBytes(node ast.Node, source []byte) (size int) {
	switch n := node.(type) {
	case *ast.Link:
		size = len(n.Destination.Bytes(source)) + len(n.Title.Bytes(source))
	case *ast.Image:
		size = len(n.Destination.Bytes(source)) + len(n.Title.Bytes(source))
	}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		size += linkBytes(child, source)
	}
	return size
}

var webAddress = lazyregexp.New(`(?i)^(https?://|ftp://|mailto:)`)

// adapt puts headings below that of the page, and leaves only links to the web. A picture becomes a link, because pages
// load nothing from other servers.
func adapt(parent ast.Node, source []byte) {
	for node := parent.FirstChild(); node != nil; node = node.NextSibling() {
		adapt(node, source)
		switch n := node.(type) {
		case *ast.Heading:
			n.Level = 2
		case *ast.Image:
			node = replaceByLink(n, n.Destination.Value(source))
		case *ast.Link:
			node = replaceByLink(n, n.Destination.Value(source))
		case *ast.AutoLink:
			if !webAddress.MatchString(n.Destination.Value(source)) {
				node = Text("<" + n.Label.Value(source) + ">")
				parent.ReplaceChild(n, node)
			}
		}
	}
}

// replaceByLink returns the last node that replaces old. Any other target than the web stays text: "flux[0](t)".
func replaceByLink(old ast.Node, target string) ast.Node {
	parent := old.Parent()
	if !webAddress.MatchString(target) {
		parent.InsertBefore(old, Text("["))
		for old.HasChildren() {
			parent.InsertBefore(old, old.FirstChild())
		}
		end := Text("](" + target + ")")
		parent.ReplaceChild(old, end)
		return end
	}

	link := ast.NewLink(text.NewSingleLineValue(target, text.IdentityDecoder))
	for old.HasChildren() {
		link.AppendChild(old.FirstChild())
	}
	if !link.HasChildren() {
		link.AppendChild(Text(target))
	}
	parent.ReplaceChild(old, link)
	return link
}

var (
	heading = lazyregexp.New(`(?s)<h2>.*?</h2>`)
	tag     = lazyregexp.New(`<[^>]*>`)
)

// Plain returns a description as one line of text, without its headings, for places that cannot show more.
func Plain(description string) string {
	return textOf(heading.ReplaceAllString(HTML(description), ""))
}

// Title returns the text of a heading such as "# The *Crab*" as a notebook shows it, without pictures and HTML.
func Title(line string) string {
	var out strings.Builder
	_ = renderer.RenderStringSource(&out, line, parser.New().ParseStringSource(line)) // writing to memory cannot fail
	return textOf(out.String())
}

func textOf(markup string) string {
	return strings.Join(strings.Fields(html.UnescapeString(tag.ReplaceAllString(markup, ""))), " ")
}
