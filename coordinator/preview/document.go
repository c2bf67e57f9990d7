package preview

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/usertext"
)

// Document is a kind of file that a page shows in a frame.
type Document string

// The kinds of documents. WriteDocument makes HTML of the first two, and browsers show a PDF themselves.
const (
	HTML     Document = "HTML"
	Notebook Document = "notebook"
	PDF      Document = "PDF"
)

// Limits of HTML and notebooks.
const (
	maxDocument    = 20 << 20 // bytes of the file
	maxDocumentOut = 32 << 20 // bytes of the HTML, with its pictures
	costlyDocument = 5 << 20  // bytes of a file that a page shows only on demand
	maxEmbedded    = 1000     // pictures and style sheets that are looked for
)

// pdfStart begins each PDF.
const pdfStart = "%PDF-"

var errDocumentSize = errors.New("the document is too large to show here; download it")

// DocumentByName returns what kind of document a file claims to be, or "".
func DocumentByName(name, contentType string) Document {
	for _, t := range []string{definition.BareType(contentType), definition.TypeByEnding(name)} {
		if kind := documentTypes[t]; kind != "" {
			return kind
		}
	}
	return ""
}

var documentTypes = map[string]Document{
	"text/html": HTML, "application/xhtml+xml": HTML, "application/x-ipynb+json": Notebook, "application/pdf": PDF,
}

// detectDocument returns the kind of a text that is HTML or a notebook, or "".
func detectDocument(head []byte, f File) Document {
	text := strings.TrimSpace(usertext.Decode(head))
	switch claimed := DocumentByName(f.Name, f.ContentType); {
	case !table.IsText(text):
	case strings.HasPrefix(text, "{") && (claimed == Notebook || strings.Contains(text, `"cell_type"`) &&
		strings.HasPrefix(strings.TrimSpace(text[1:]), `"cells"`)):
		return Notebook
	case claimed == HTML:
		return HTML
	}
	return ""
}

func previewDocument(in *input, kind Document) *Preview {
	switch size := in.file.Size; {
	case size > maxDocument && size != unknownSize:
		return &Preview{Note: sentence(errDocumentSize.Error())}
	case size > costlyDocument:
		return &Preview{Document: kind, Costly: true, Note: "A browser may take a long time to show this large " +
			"document."}
	}
	return &Preview{Document: kind}
}

// Neighbours returns a file that a document names by a relative path, with its media type. It returns nil if there is
// no such file, or if fits refuses its size.
type Neighbours func(path string, fits func(size int64) bool) (data []byte, mediaType string)

// WriteDocument writes HTML or a notebook as one page of UTF-8 that contains its pictures and style sheets. If the file
// cannot be shown, the page says why. The errors are those of reading, of ctx and of its meter.
//
// The page is still hostile: send it only under a policy that forbids scripts and requests. Scripts are removed here
// only so that a browser has nothing to complain about.
func WriteDocument(ctx context.Context, out *bytes.Buffer, f File, neighbours Neighbours) error {
	in := newInput(ctx, f, maxDocument+maxRead)
	defer in.hold.Release()
	need := in.hold.Peak()
	source, err := readDocument(in, need)
	if err == nil {
		err = need(embedderCopies * len(source))
	}
	if err == nil {
		err = (&embedder{hold: in.hold, out: out, neighbours: neighbours}).copy(source)
	}
	if err := in.failure(); err != nil {
		return fmt.Errorf("show %q: %w", f.Name, err)
	}
	if err != nil {
		out.Reset()
		out.WriteString(notebookStart + "<p>" + html.EscapeString(sentence(err.Error())))
	}
	return nil
}

// readDocument returns the HTML of a document.
func readDocument(in *input, need func(int) error) (string, error) {
	in, err := in.unpacked(maxDocument + maxRead)
	if err != nil {
		return "", err
	}
	if err := need(int(min(in.file.Size, maxDocument))); err != nil {
		return "", err
	}
	data, err := in.head(maxDocument + 1)
	if err != nil || len(data) > maxDocument {
		return "", cmp.Or(err, errDocumentSize)
	}
	switch detectDocument(data[:min(len(data), table.SniffBytes)], in.file) {
	case Notebook:
		return notebookHTML(data, need)
	case HTML:
		if err := need(embedderCopies * len(data)); err != nil {
			return "", err
		}
		if source := usertext.Decode(data); len(source) <= maxDocumentOut {
			return source, nil
		}
		return "", errDocumentSize
	}
	return "", errors.New("the file is neither HTML nor a notebook")
}

// embedderCopies is how often an embedder has its source in memory, if that is one token.
const embedderCopies = 7

// embedder copies HTML, and puts the files that it names into it.
type embedder struct {
	hold       *meter.Hold
	out        *bytes.Buffer
	neighbours Neighbours
	lookups    int
}

func (e *embedder) copy(source string) error {
	counter := &partCounter{Reader: strings.NewReader(source)}
	tokens, inScript := html.NewTokenizer(counter), false
	for ; e.hold.Err() == nil && e.out.Len() <= maxDocumentOut; counter.parts = 0 {
		switch kind := tokens.Next(); {
		case kind == html.ErrorToken && tokens.Err() == io.EOF:
			return nil
		case kind == html.ErrorToken:
			return tokens.Err()
		case kind == html.StartTagToken || kind == html.SelfClosingTagToken:
			if e.out.Len()+escapedSize(tokens.Raw()) > maxDocumentOut {
				return errDocumentSize
			}
			tag := readTag(tokens, kind)
			if inScript = tag.Data == "script"; tag.Data == "noscript" {
				tokens.NextIsNotRawText() // the browser shows its content
			}
			e.writeTag(tag)
		case inScript:
			inScript = kind == html.TextToken
		default:
			e.out.Write(tokens.Raw())
		}
	}
	return errDocumentSize
}

// escapedSize returns the bytes of a text in HTML.
func escapedSize[T string | []byte](text T) int {
	size := len(text)
	for i := range len(text) {
		switch text[i] {
		case '&', '\'', '"', '<', '>', '\r', 0:
			size += 4
		}
	}
	return size
}

// partCounter ends a token that could have a million attributes, because the tokenizer keeps them all in memory.
type partCounter struct {
	io.Reader
	parts int
}

// Read implements io.Reader.
func (c *partCounter) Read(p []byte) (int, error) {
	if c.parts > 1<<20 {
		return 0, errDocumentSize
	}
	n, err := c.Reader.Read(p[:min(len(p), pageSize)])
	for _, b := range p[:n] {
		if b <= ' ' || b == '"' || b == '\'' || b == '/' {
			c.parts++
		}
	}
	return n, err
}

// maxAttributes limits the attributes of a tag, which need far more memory than their text.
const maxAttributes = 100

func readTag(tokens *html.Tokenizer, kind html.TokenType) html.Token {
	name, more := tokens.TagName()
	tag := html.Token{Type: kind, Data: string(name)}
	for more && len(tag.Attr) < maxAttributes {
		var key, value []byte
		key, value, more = tokens.TagAttr()
		tag.Attr = append(tag.Attr, html.Attribute{Key: string(key), Val: string(value)})
	}
	return tag
}

func attribute(tag html.Token, name string) string {
	if i := slices.IndexFunc(tag.Attr, func(a html.Attribute) bool { return a.Key == name }); i >= 0 {
		return strings.TrimSpace(tag.Attr[i].Val)
	}
	return ""
}

func (e *embedder) writeTag(tag html.Token) {
	switch {
	case tag.Data == "link" && strings.EqualFold(attribute(tag, "rel"), "stylesheet"):
		if sheet, _ := e.neighbour(attribute(tag, "href")); sheet != nil {
			fmt.Fprintf(e.out, `<style media="%s">%s</style>`, html.EscapeString(attribute(tag, "media")),
				strings.ReplaceAll(usertext.Decode(sheet), "</", `<\/`))
		}
		return
	case tag.Data == "script", tag.Data == "link", tag.Data == "base",
		tag.Data == "meta" && attribute(tag, "http-equiv") != "":
		return
	}

	isLink, hasPicture := tag.Data == "a" || tag.Data == "area", false
	var kept []html.Attribute
	for _, a := range tag.Attr {
		isAddress := a.Key == "src" || a.Key == "href" || a.Key == "xlink:href"
		switch value := strings.TrimSpace(a.Val); {
		case strings.HasPrefix(a.Key, "on"), slices.Contains([]string{"srcset", "srcdoc", "target", "ping"}, a.Key):
			continue
		case !isAddress, strings.HasPrefix(value, "#"), !isLink && strings.HasPrefix(value, "data:"):
		case isLink && !strings.HasPrefix(value, "https://") && !strings.HasPrefix(value, "http://"):
			continue
		case isLink: // the sandbox opens no windows, so the frame stays; the user can still copy the address
			kept = append(kept, html.Attribute{Key: "target", Val: "_blank"})
		case a.Key != "src" && tag.Data != "image" || hasPicture:
			continue
		default:
			hasPicture = true
			data, mediaType := e.neighbour(value)
			if data == nil || !strings.HasPrefix(mediaType, "image/") {
				continue
			}
			a.Val = dataURL(mediaType, data)
		}
		kept = append(kept, a)
	}
	tag.Attr = kept
	e.out.WriteString(tag.String())
}

// neighbour returns the file at a relative address, if there is room for it.
func (e *embedder) neighbour(address string) ([]byte, string) {
	u, err := url.Parse(address)
	if e.lookups++; err != nil || u.Scheme != "" || u.Host != "" || u.Path == "" || u.Path[0] == '/' ||
		e.lookups > maxEmbedded {
		return nil, ""
	}
	return e.neighbours(u.Path, func(size int64) bool {
		return size <= int64(maxDocumentOut-e.out.Len())/2 && e.hold.Add(5*int(size)) == nil
	})
}

func dataURL(mediaType string, data []byte) string {
	return "data:" + mediaType + ";base64," + base64.StdEncoding.EncodeToString(data)
}

// IsPDF reports whether a file begins as a PDF.
func IsPDF(f io.ReaderAt) bool {
	start := make([]byte, len(pdfStart))
	n, _ := f.ReadAt(start, 0)
	return string(start[:n]) == pdfStart
}
