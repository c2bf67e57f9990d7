package helppage

import (
	_ "embed"
	"io/fs"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	tables "github.com/yuin/goldmark/v2/extension/ast"
)

// manualPage is a page as the search sees it.
type manualPage struct {
	file, title string
	sections    []*section
}

func (p *manualPage) firstPassage() string {
	for _, s := range p.sections {
		if len(s.passages) > 0 {
			return s.passages[0]
		}
	}
	return ""
}

// section is the text between two headings.
type section struct {
	page            *manualPage
	heading, anchor string   // empty for the text below the title
	passages        []string // paragraphs, items of lists, rows of tables, and examples
}

// readManual returns all pages but the index.
func readManual(manual fs.FS) (pages []*manualPage, err error) {
	err = fs.WalkDir(manual, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".md" || file == indexFile {
			return err
		}
		source, err := fs.ReadFile(manual, file)
		p := &manualPage{file: file}
		p.readSections(source)
		pages = append(pages, p)
		return err
	})
	return pages, err
}

//go:embed topics.txt
var topicsFile string

// readTopics returns the topics of pages by their files, and the topics of sections by "FILE#ANCHOR".
func readTopics() map[string][]string {
	topics := map[string][]string{}
	for line := range strings.Lines(strings.ReplaceAll(topicsFile, "\n ", "")) {
		if name, list, found := strings.Cut(line, ": "); found {
			page, _, _ := strings.Cut(name, "#")
			topics[page+".md"+name[len(page):]] = strings.Split(list, ",")
		}
	}
	return topics
}

func (p *manualPage) readSections(source []byte) {
	document := parse(source)
	headings := nameHeadings(document, source)
	current := &section{page: p}
	p.sections = []*section{current}

	for _, node := range findAll[ast.Node](document) {
		switch node := node.(type) {
		case *ast.Heading:
			h := headings[0]
			if headings = headings[1:]; h.Level == 1 {
				p.title = h.Text
				continue
			}
			current = &section{page: p, heading: h.Text, anchor: h.ID}
			p.sections = append(p.sections, current)
		case *ast.Paragraph, *tables.TableRow:
			if passage := plainText(node, source); passage != "" {
				current.passages = append(current.passages, passage)
			}
		case *ast.CodeBlock:
			current.passages = append(current.passages, oneLine(node.Value.Str(source)))
		}
	}
}

// plainText returns the text of a node in one line, without markup.
func plainText(parent ast.Node, source []byte) string {
	var b strings.Builder
	for _, node := range findAll[ast.Node](parent) {
		switch node := node.(type) {
		case *ast.Text:
			if b.WriteString(node.Value.Value(source)); node.SoftLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(node.Value.Value(source))
		case *tables.TableCell:
			if b.Len() > 0 && node.HasChildren() {
				b.WriteString(" · ")
			}
		}
	}
	return oneLine(b.String())
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
