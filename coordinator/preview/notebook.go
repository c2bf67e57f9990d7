package preview

import (
	_ "embed"
	"fmt"
	"html"
	"net/url"
	"strings"

	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	markdownhtml "github.com/yuin/goldmark/v2/renderer/html"

	"consort/shared/lazyregexp"
	"consort/shared/markdown"
	"consort/shared/notebook"
	"consort/shared/terminal"
	"consort/shared/usertext"
)

//go:embed notebook.css
var notebookStyle string

var notebookStart = `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">` +
	"<title>Notebook</title><style>" + notebookStyle + "</style>"

// maxColoured is the size in bytes of the largest cell of code that gets colours.
const maxColoured = 32 << 10

// markdownMemory is the memory for each byte of a cell of text.
const markdownMemory = 300

var cellParser = parser.New(parser.WithExtensions(extension.NewGFMParser()))

// cellRenderer keeps HTML, as Jupyter does. The frame makes that safe.
var cellRenderer = markdownhtml.New(
	markdownhtml.WithExtensions(extension.NewGFMHTMLRenderer()), markdownhtml.WithUnsafe())

// notebookWriter writes the cells of a notebook as HTML.
type notebookWriter struct {
	strings.Builder
	isPython bool

	need      func(int) error // counts memory
	notebook  int             // its bytes
	isTooLong bool
}

func notebookHTML(data []byte, need func(int) error) (string, error) {
	memory := notebook.Memory(data)
	if err := need(len(data) + memory); err != nil {
		return "", err
	}
	n, err := notebook.Parse(data)
	if err != nil {
		return "", err
	}
	w := &notebookWriter{isPython: n.Language() == "python", need: need, notebook: memory / 2}
	w.WriteString(notebookStart)
	for _, cell := range n.Cells {
		w.writeSource(cell)
		for _, o := range cell.Outputs {
			if w.isOver() {
				break
			}
			w.WriteString(`<div class="output">`)
			w.writeOutput(o)
			w.WriteString("</div>\n")
		}
		if w.isOver() {
			return "", errDocumentSize
		}
	}
	return w.String(), nil
}

func (w *notebookWriter) isOver() bool { return !w.hasRoom(0) }

// hasRoom reports whether more bytes can be written.
func (w *notebookWriter) hasRoom(bytes int) bool {
	size := w.Len() + bytes
	w.isTooLong = w.isTooLong || size > maxDocumentOut || w.need(w.notebook+3*size) != nil
	return !w.isTooLong
}

// escape returns a text as HTML, or "" if there is no room for it.
func (w *notebookWriter) escape(text string) string {
	if !w.hasRoom(escapedSize(text)) {
		return ""
	}
	return html.EscapeString(text)
}

func (w *notebookWriter) writeSource(cell notebook.Cell) {
	source := string(cell.Source)
	switch {
	case cell.Type == "markdown":
		w.WriteString(`<div class="text">`)
		w.writeMarkdown(source, cell.Attachments)
	case cell.Type != "code":
		w.WriteString(`<div class="text">`)
		w.writePlain("", source)
	default:
		count := " "
		if cell.Count != nil {
			count = fmt.Sprint(*cell.Count)
		}
		fmt.Fprintf(w, `<div class="code"><span class="count">[%s]:</span><pre>`, count)
		w.writeCode(source)
		w.WriteString("</pre>")
	}
	w.WriteString("</div>\n")
}

// pythonToken has a group for each of tokenClasses. A string needs no end, because each search for one would begin again.
var (
	pythonToken = lazyregexp.New(`(#.*)|("""(?s:.*?)(?:"""|$)|'''(?s:.*?)(?:'''|$)|` +
		`"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?)|` +
		`\b(and|as|assert|async|await|break|class|continue|def|del|elif|else|except|finally|for|from|global|if|import|` +
		`in|is|lambda|nonlocal|not|or|pass|raise|return|try|while|with|yield|None|True|False)\b|` +
		`\b(\d[\d_]*\.?\d*(?:[eE][-+]?\d+)?)`)
	tokenClasses = []string{"comment", "string", "keyword", "number"}
)

func (w *notebookWriter) writeCode(source string) {
	end := 0
	if w.isPython && len(source) <= maxColoured {
		for _, found := range pythonToken.FindAllStringSubmatchIndex(source, -1) {
			class := 0
			for found[2+2*class] < 0 {
				class++
			}
			fmt.Fprintf(w, `%s<span class="%s">%s</span>`,
				html.EscapeString(source[end:found[0]]), tokenClasses[class], html.EscapeString(source[found[0]:found[1]]))
			end = found[1]
		}
	}
	w.WriteString(w.escape(source[end:]))
}

// maxPrinted is how many bytes of the start and of the end of a long output are shown.
const maxPrinted = 256 << 10

// redrawn finds what a progress bar has overwritten.
var redrawn = lazyregexp.New(`(?m)^.*\r+(.)`)

func (w *notebookWriter) writePlain(class, text string) {
	if len(text) > 2*maxPrinted {
		start, end := usertext.Clip(text, maxPrinted), len(usertext.Clip(text, len(text)-maxPrinted))
		text = fmt.Sprintf("%s\n… %d bytes are left out here …\n%s", start, end-len(start), text[end:])
	}
	text = strings.ReplaceAll(terminal.Escapes.ReplaceAllString(text, ""), "\r\n", "\n")
	fmt.Fprintf(w, `<pre class="%s">%s</pre>`, class, html.EscapeString(redrawn.ReplaceAllString(text, "$1")))
}

var scripts = lazyregexp.New(`(?i)<script[\s>]`)

// writeOutput writes the richest form of an output that needs no script.
func (w *notebookWriter) writeOutput(o notebook.Output) {
	markup, picture := string(o.Data["text/html"]), pictureURL(o.Data)
	hasScript := scripts.MatchString(markup)
	switch {
	case o.Type == "error":
		w.writePlain("stderr", strings.Join(o.Traceback, "\n"))
	case o.Type == "stream" && o.Name == "stderr":
		w.writePlain("stderr", string(o.Text))
	case o.Type == "stream":
		w.writePlain("", string(o.Text))
	case markup != "" && (!hasScript || strings.Contains(markup, "<table") && picture == ""):
		if w.hasRoom(len(markup)) {
			w.WriteString(markup)
		}
	case picture != "":
		fmt.Fprintf(w, `<img src="%s" alt="%s">`, w.escape(picture),
			html.EscapeString(cleanLine(string(o.Data["text/plain"]))))
	case o.Data["text/markdown"] != "":
		w.writeMarkdown(string(o.Data["text/markdown"]), nil)
	case isFormula(string(o.Data["text/latex"])):
		w.writeMarkdown(string(o.Data["text/latex"]), nil)
	default:
		w.writePlain("", string(o.Data["text/plain"]))
		if _, isWidget := o.Data["application/vnd.jupyter.widget-view+json"]; hasScript || isWidget ||
			o.Data["text/plain"] == "" {
			w.WriteString(`<p class="note">This output needs a script. Open the notebook in Jupyter to see it.</p>`)
		}
	}
}

// pictureURL returns the picture among some forms as a data URL, or "".
func pictureURL(forms notebook.Forms) string {
	for _, mediaType := range []string{"image/png", "image/jpeg", "image/gif", "image/webp"} {
		if encoded := forms[mediaType]; encoded != "" {
			return "data:" + mediaType + ";base64," + strings.ReplaceAll(string(encoded), "\n", "")
		}
	}
	if svg := forms[svgType]; svg != "" {
		return dataURL(svgType, []byte(svg))
	}
	return ""
}

// placeholder stands for a formula or a picture while the Markdown around it is converted.
var placeholder = lazyregexp.New(`\x{E000}\d+\x{E001}|"attachment:[^"]*"`)

func (w *notebookWriter) writeMarkdown(source string, attachments map[string]notebook.Forms) {
	// The search for the end of an environment can begin again at each start.
	if markdown.IsCostly(source) || strings.Count(source, `\begin{`)*len(source) > 1<<20 ||
		w.need(w.notebook+3*w.Len()+markdownMemory*len(source)) != nil {
		w.writePlain("", source)
		return
	}
	formulas := map[string]string{}
	marked := []byte(codeOrFormula.ReplaceAllStringFunc(source, func(found string) string {
		if found[0] == '`' || found == `\$` {
			return found
		}
		key := fmt.Sprintf("\uE000%d\uE001", len(formulas))
		formulas[key], _ = formulaHTML(found)
		return key
	}))
	document := markdown.Parse(cellParser, marked)
	if document == nil {
		w.writePlain("", source)
		return
	}

	var converted strings.Builder
	_ = cellRenderer.Render(&converted, marked, document) // writing to memory cannot fail
	size := 0
	w.WriteString(placeholder.ReplaceAllStringFunc(converted.String(), func(found string) string {
		name, isAttachment := strings.CutPrefix(strings.Trim(found, `"`), "attachment:")
		if !w.hasRoom(size) { // a cell can name a large attachment many times
			return ""
		}
		text := formulas[found]
		if isAttachment {
			name, _ = url.PathUnescape(html.UnescapeString(name))
			text = `"` + w.escape(pictureURL(attachments[name])) + `"`
		}
		size += len(text)
		return text
	}))
}
