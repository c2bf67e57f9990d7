package staging

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// Page is whether a download is a web page.
type Page int

// The kinds of downloads.
const (
	NoPage    Page = iota
	WebPage        // HTML
	LoginPage      // HTML with a field for a password
)

// pageStart is how many bytes of a file decide whether it is a page.
const pageStart = 256 << 10

var (
	htmlStart     = regexp.MustCompile(`(?is)^(<\?xml[^>]*>\s*)?(<!--.*?-->\s*)*<(!doctype\s+html|html[\s>])`)
	passwordField = regexp.MustCompile(`(?i)<input[^>]*\stype\s*=\s*["']?password`)
)

// pageOf looks at the start of a file. Its media type alone does not decide, because programs on servers send any data
// as text/html unless configured otherwise.
func pageOf(r io.Reader, mediaType string) (Page, error) {
	start, err := io.ReadAll(io.LimitReader(r, pageStart))
	start = bytes.TrimLeft(start, "\ufeff \t\r\n")
	looksLikeHTML := strings.HasPrefix(http.DetectContentType(start), "text/html") &&
		!bytes.Contains(start, []byte("<VOTABLE"))
	switch {
	case !htmlStart.Match(start) && (mediaType != "text/html" || !looksLikeHTML):
		return NoPage, err
	case passwordField.Match(start):
		return LoginPage, err
	}
	return WebPage, err
}
