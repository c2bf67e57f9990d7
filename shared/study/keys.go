package study

import (
	"regexp"
	"strings"

	"consort/shared/prov"
)

var (
	urls = regexp.MustCompile(`(?i)(https?|s?ftp|s3)://[^\s"'<>\\]*[?@#][^\s"'<>\\]*`)
	// A row is named after its values, with "_" for the characters that the name of a file cannot have. Of an
	// "@" or a "?", only a "~" with a hash remains, so any such name may have a key.
	namesAfterURLs = regexp.MustCompile(`(?i)(https?|s?ftp|s3)___[^\s"'<>\\/]*~[^\s"'<>\\/]*`)
)

// WithoutKeys removes passwords and keys from all URLs in a text, and the names of rows that were made of such URLs.
func WithoutKeys(text string) string {
	if strings.Contains(text, "://") {
		text = urls.ReplaceAllStringFunc(text, prov.PublicURL)
	}
	if !strings.Contains(text, "___") {
		return text
	}
	return namesAfterURLs.ReplaceAllString(text, "hidden")
}

// HasKeys reports whether WithoutKeys changes a text.
func HasKeys(text string) bool { return WithoutKeys(text) != text }
