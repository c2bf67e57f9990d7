package rocrate

import (
	"bytes"
	"html"
	"io"
	"slices"
)

// checkPage returns a warning if the page has changed since the export, or "". That does not verify the page: nobody
// signs its checksum, so a forger can replace both.
func (c *checker) checkPage() (warning string, err error) {
	if !c.hasPlace(pageFile) {
		return pageFile + " is missing", nil
	}
	page, err := c.describe(pageFile)
	if err != nil {
		return "", err
	}

	isChanged := false
	if c.PageSHA256 != "" {
		isChanged = page.sha256 != c.PageSHA256
	} else if *page.size <= maxLine {
		var text bytes.Buffer
		if err := copyOf(func() (io.ReadCloser, error) { return c.open(pageFile) })(&text); err != nil {
			return "", err
		}
		isChanged = !c.isQuotedBy(text.Bytes())
	}

	if isChanged {
		return pageFile + " was changed after the export, so it may disagree with the records", nil
	}
	return "", nil
}

// isQuotedBy is for the crates of release 822ee551, which have no PageSHA256. Their pages quote these texts of studyFile
// in this order, whatever today's template does.
func (s *Study) isQuotedBy(page []byte) bool {
	texts := slices.Concat([]string{s.Methods}, s.LeftOut, s.Warnings)
	for _, step := range s.Steps {
		texts = append(texts, step.Varied...)
		texts = append(texts, step.Fixed...)
	}
	for _, code := range s.Codes {
		texts = append(texts, code.Digest)
	}
	texts = append(texts, s.BibTeX)

	for _, text := range texts {
		_, rest, found := bytes.Cut(page, []byte(html.EscapeString(text)))
		if !found {
			return false
		}
		page = rest
	}
	return bytes.HasSuffix(page, []byte("</html>\n"))
}
