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

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	markdownhtml "github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"

	"consort/shared/lazyregexp"
	"consort/shared/markdown"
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

func parse(source []byte) ast.Node {
	return parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)
}

// render converts a file of the manual. index is the path of /help, and server the public address of the server.
func render(source []byte, file, index, server string) (*helpPage, error) {
	document := parse(source)

	headings := nameHeadings(document, source)
	if len(headings) == 0 || headings[0].Level != 1 {
		return nil, errors.New("the page has no title")
	}
	title := findAll[*ast.Heading](document)[0]
	title.Parent().RemoveChild(title)

	for _, link := range findAll[*ast.Link](document) {
		resolveLink(link, source, file, index)
	}
	for _, image := range findAll[*ast.Image](document) {
		address := index + "/" + path.Join(path.Dir(file), image.Destination.Value(source))
		image.Destination = text.NewSingleLineValue(address, text.IdentityDecoder)
	}
	for _, block := range findAll[*ast.HTMLBlock](document) {
		if block.HTMLBlockKind == ast.HTMLBlockKind2 { // a comment, with instructions for tests
			block.Parent().RemoveChild(block)
		}
	}

	var out strings.Builder
	if err := markdownhtml.New(markdown.WithTables()).Render(&out, source, document); err != nil {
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
		slices.Contains([]string{"install.md", "reference/uws.md", "sites/daily.md", changelogFile}, file)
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
		h := heading{Level: node.Level, Text: plainText(node, source)}
		name := notInID.ReplaceAllString(strings.ReplaceAll(strings.ToLower(h.Text), " ", "-"), "")
		h.ID = name
		if n := seen[name]; n > 0 {
			h.ID += "-" + strconv.Itoa(n)
		}
		seen[name]++

		node.SetAttribute("id", text.NewMultiLineValue(h.ID, text.IdentityDecoder))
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
func resolveLink(link *ast.Link, source []byte, file, index string) {
	to, err := url.Parse(link.Destination.Value(source))
	if err != nil || to.IsAbs() || to.Path == "" {
		return
	}

	target := path.Join("docs", path.Dir(file), to.Path)
	linked, inManual := strings.CutPrefix(target, "docs/")
	if target == path.Join("docs", changelogFile) {
		linked, inManual = changelogFile, true
	}
	if !inManual {
		parent := link.Parent()
		for link.HasChildren() {
			parent.InsertBefore(link, link.FirstChild())
		}
		parent.ReplaceChild(link, markdown.Text(" ("+target+" in the source of Consort)"))
		return
	}

	link.Destination = text.NewSingleLineValue(addressOf(index, linked, to.Fragment), text.IdentityDecoder)
}

// addressOf returns the address of a file of the manual. The anchor can be empty.
func addressOf(index, file, anchor string) string {
	var address string
	switch file {
	case indexFile:
		address = index
	case changelogFile:
		address = index + "/" + changelogName
	default:
		address = index + "/" + strings.TrimSuffix(file, ".md")
	}
	if anchor != "" {
		address += "#" + anchor
	}
	return address
}
