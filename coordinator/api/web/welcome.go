package web

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/shared/lazyregexp"
)

// sendPublicCodes answers with the first page for somebody who must log in to run a code.
func (o *overview) sendPublicCodes(c *fiber.Ctx, search string) error {
	p := &codesPage{URL: o.root + "/", Welcome: o.welcome(c), IsVisitor: true, Root: o.root}
	if err := o.addCodes(p, search, o.publicCode); err != nil {
		return err
	}
	return o.pages.Send(c, "codes", page.Page{Title: "Codes", Section: "codes", Content: p})
}

// welcome is the operator's text on the first page.
type welcome struct {
	Name       string
	Paragraphs [][]textPart
}

// textPart is plain text with the link that follows it, if there is one.
type textPart struct{ Text, URL string }

var (
	emptyLine = lazyregexp.New(`\s*\n\s*\n\s*`)
	// textLink does not take the punctuation that ends a sentence.
	textLink = lazyregexp.New(`https?://[^\s<>"]*[^\s<>".,;:!?)]`)
)

// welcome returns the operator's text, or nil if there is none. Empty lines separate paragraphs, and URLs are links.
func (h *Handlers) welcome(c *fiber.Ctx) *welcome {
	text := strings.TrimSpace(h.Text + "\n\n" + h.Contact)
	if text == "" {
		return nil
	}
	w := &welcome{Name: page.BrandOf(c).Name}
	for _, paragraph := range emptyLine.Split(text, -1) {
		w.Paragraphs = append(w.Paragraphs, withLinks(paragraph))
	}
	return w
}

// withLinks splits a paragraph at its URLs. It returns nil for an empty paragraph.
func withLinks(paragraph string) (parts []textPart) {
	if paragraph == "" {
		return nil
	}
	end := 0
	for _, link := range textLink.FindAllStringIndex(paragraph, -1) {
		parts = append(parts, textPart{paragraph[end:link[0]], paragraph[link[0]:link[1]]})
		end = link[1]
	}
	return append(parts, textPart{Text: paragraph[end:]})
}
