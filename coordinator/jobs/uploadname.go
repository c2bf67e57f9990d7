package jobs

import (
	"mime"
	"path"
	"strings"
	"unicode/utf8"
)

// CleanFileName returns the last part of a client's file name without control characters. It is only for display, never
// a path.
func CleanFileName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < 0x20 || r == 0x7f || r == utf8.RuneError {
			return '_'
		}
		return r
	}, strings.ToValidUTF8(name, "_"))
	name = path.Base(strings.ReplaceAll(name, `\`, "/"))
	if name == "." || name == ".." || name == "/" {
		return ""
	}
	return name
}

// MediaType returns a declared media type in normal form, or application/octet-stream if it is malformed.
func MediaType(declared string) string {
	kind, params, err := mime.ParseMediaType(declared)
	if err != nil || !strings.Contains(kind, "/") || !utf8.ValidString(declared) {
		return "application/octet-stream"
	}
	if s := mime.FormatMediaType(kind, params); s != "" && len(s) < 255 {
		return s
	}
	return "application/octet-stream"
}
