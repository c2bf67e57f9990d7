package helppage

import (
	"errors"
	"html"
	"html/template"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"

	"consort/shared/lazyregexp"
)

// helpPage is a page of the manual, ready to show.
type helpPage struct {
	IndexURL string // "" on the index itself
	Form     searchForm
	Title    heading
	Contents []heading // none on a short page
	Body     template.HTML
}

type heading struct {
	Level    int
	ID, Text string
}

// A page with fewer headings needs no table of contents. With more, the table has only the main sections.
const minContents, maxContents = 4, 40

func newMarkdown() goldmark.Markdown {
	// The content security policy forbids the style attributes with which goldmark would align cells.
	return goldmark.New(goldmark.WithExtensions(
		extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
	))
}

// render converts a file of the manual. index is the path of /help, and server the public address of the server.
func render(source []byte, file, index, server string) (*helpPage, error) {
	markdown := newMarkdown()
	document := markdown.Parser().Parse(text.NewReader(source))

	headings := nameHeadings(document, source)
	if len(headings) == 0 || headings[0].Level != 1 {
		return nil, errors.New("the page has no title")
	}
	title := findAll[*ast.Heading](document)[0]
	title.Parent().RemoveChild(title.Parent(), title)

	for _, link := range findAll[*ast.Link](document) {
		resolveLink(link, file, index)
	}
	for _, image := range findAll[*ast.Image](document) {
		image.Destination = []byte(index + "/" + path.Join(path.Dir(file), string(image.Destination)))
	}
	for _, block := range findAll[*ast.HTMLBlock](document) {
		if block.HTMLBlockType == ast.HTMLBlockType2 { // a comment, with instructions for tests
			block.Parent().RemoveChild(block.Parent(), block)
		}
	}

	keepAnchors(document, source)

	var out strings.Builder
	if err := markdown.Renderer().Render(&out, source, document); err != nil {
		return nil, err
	}
	body := out.String()
	if hasExamplesForThisServer(file) {
		body = codeBlock.ReplaceAllStringFunc(body, func(code string) string {
			return withServer(code, html.EscapeString(server))
		})
	}

	p := &helpPage{Title: headings[0], Contents: contents(headings[1:]), Body: template.HTML(scrolling.Replace(body))}
	p.Form.URL = index
	if file != indexFile {
		p.IndexURL = index
	}
	return p, nil
}

// anchorLines matches the empty anchors that keep the addresses of renamed or moved sections working.
var anchorLines = lazyregexp.New(`^(<a id="[\w-]+"></a>\s*)+$`)

// keepAnchors lets paragraphs that contain only such anchors through. goldmark omits all other HTML.
func keepAnchors(document ast.Node, source []byte) {
	for _, paragraph := range findAll[*ast.Paragraph](document) {
		lines := paragraph.Lines().Value(source)
		if !anchorLines.MatchString(string(lines)) {
			continue
		}
		raw := ast.NewString(lines)
		raw.SetCode(true)
		paragraph.Parent().ReplaceChild(paragraph.Parent(), paragraph, raw)
	}
}

var codeBlock = lazyregexp.New(`(?s)<pre>.*?</pre>`)

// scrolling lets wide tables and examples scroll sideways, also with the keyboard.
var scrolling = strings.NewReplacer(
	"<pre>", `<pre tabindex="0">`,
	"<table>", `<div class="across" tabindex="0"><table>`,
	"</table>", "</table></div>",
)

// hasExamplesForThisServer reports whether the examples of a page use a server that exists. Other pages set one up.
func hasExamplesForThisServer(file string) bool {
	return strings.HasPrefix(file, "users/") || strings.HasPrefix(file, "authors/") ||
		slices.Contains([]string{"install.md", "reference/uws.md", "sites/daily.md"}, file)
}

// findAll returns the nodes of a type, in the order of the text.
func findAll[T ast.Node](parent ast.Node) (found []T) {
	for child := parent.FirstChild(); child != nil; child = child.NextSibling() {
		if node, ok := child.(T); ok {
			found = append(found, node)
		}
		found = append(found, findAll[T](child)...)
	}
	return found
}

var notInID = lazyregexp.New(`[^\p{L}\p{N}_-]`)

// nameHeadings gives each heading the id that code hosts give it, so that the same links work there and here.
func nameHeadings(document ast.Node, source []byte) (headings []heading) {
	seen := map[string]int{}
	for _, node := range findAll[*ast.Heading](document) {
		h := heading{Level: node.Level}
		for _, part := range findAll[*ast.Text](node) {
			h.Text += string(part.Value(source))
		}

		name := notInID.ReplaceAllString(strings.ReplaceAll(strings.ToLower(h.Text), " ", "-"), "")
		h.ID = name
		if n := seen[name]; n > 0 {
			h.ID += "-" + strconv.Itoa(n)
		}
		seen[name]++

		node.SetAttributeString("id", []byte(h.ID))
		headings = append(headings, h)
	}
	return headings
}

func contents(headings []heading) (listed []heading) {
	for _, h := range headings {
		if h.Level == 2 || h.Level == 3 && len(headings) <= maxContents {
			listed = append(listed, h)
		}
	}
	if len(listed) < minContents {
		return nil
	}
	return listed
}

// resolveLink points a link between files at /help. The server has no files outside of the manual, so a link to such a
// file becomes text with the file's path.
func resolveLink(link *ast.Link, file, index string) {
	to, err := url.Parse(string(link.Destination))
	if err != nil || to.IsAbs() || to.Path == "" {
		return
	}

	target, inManual := strings.CutPrefix(path.Join("docs", path.Dir(file), to.Path), "docs/")
	if !inManual {
		parent := link.Parent()
		for link.HasChildren() {
			parent.InsertBefore(parent, link, link.FirstChild())
		}
		parent.ReplaceChild(parent, link, ast.NewString([]byte(" ("+target+" in the source of Consort)")))
		return
	}

	link.Destination = []byte(addressOf(index, target, to.Fragment))
}

// addressOf returns the address of a file of the manual. The anchor can be empty.
func addressOf(index, file, anchor string) string {
	address := index
	if file != indexFile {
		address += "/" + strings.TrimSuffix(file, ".md")
	}
	if anchor != "" {
		address += "#" + anchor
	}
	return address
}
