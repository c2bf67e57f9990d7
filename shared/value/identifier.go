package value

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

var uuidPattern = lazyregexp.New(
	`^(?:urn:uuid:|\{)?([0-9a-f]{8})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{12})\}?$`)

// ParseUUID reads a UUID, and returns it in lower case with hyphens.
func ParseUUID(text string) (string, error) {
	m := uuidPattern.FindStringSubmatch(strings.ToLower(usertext.Plain(text)))
	if m == nil {
		return "", errors.New("must be a UUID, such as e0b895ca-2ee4-4f0f-b595-cbd83be40b04")
	}
	return strings.Join(m[1:], "-"), nil
}

// notInURI are characters that browsers show in addresses, and encode when they send them.
const notInURI = " <>\"{}|\\^`"

// ParseURI reads a URI with a scheme. It encodes blanks and the other characters that browsers encode.
func ParseURI(text string) (string, error) {
	text = usertext.Trim(text)
	if strings.ContainsAny(text, "\t\r\n") {
		return "", errors.New("must be one URI, without tabs and line breaks")
	}
	if strings.Contains(text, " http://") || strings.Contains(text, " https://") {
		return "", errors.New("must be one URI; this looks like several")
	}

	var b strings.Builder
	for _, c := range []byte(text) {
		if strings.IndexByte(notInURI, c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	u, err := url.Parse(b.String())
	if _, badEscape := errors.AsType[url.EscapeError](err); badEscape {
		return "", errors.New("must be a URI: write a percent sign as %25, and use no spaces in the host name")
	}
	if err != nil || u.Scheme == "" {
		return "", errors.New(`must be a URI with a scheme, such as "https://example.org/x"`)
	}
	return b.String(), nil
}
