package study

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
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

// cutURLs matches the end of a text that was shortened before the "@" of a URL, or before the "~" of a row's name.
var cutURLs = regexp.MustCompile(`(?i)(https?|s?ftp|s3)(://|___)[^\s"'<>\\/]*…$`)

// TitleWithoutKeys is WithoutKeys for a title or a label, which may have been shortened in the middle of a password.
func TitleWithoutKeys(text string) string {
	if strings.HasSuffix(text, "…") {
		text = cutURLs.ReplaceAllString(text, "…")
	}
	return WithoutKeys(text)
}

// RowWithoutKeys returns the name of the row with an index, or its number if the name may have a key.
func RowWithoutKeys(name string, index int) string {
	if !HasKeys(name) {
		return name
	}
	return "hidden-" + strconv.Itoa(index+1)
}

// ScriptHasKeys reports whether a definition is that of a script with a key in a URL of its command.
func ScriptHasKeys(d *definition.Definition) bool {
	hasKeys := func(e definition.Element) bool { return slices.ContainsFunc(e.List, HasKeys) }
	return d.Script != nil && (HasKeys(d.Script.Line) || slices.ContainsFunc(d.Run.Command, hasKeys))
}

// ScriptWithoutKeys returns a definition to show, not to run. It is d itself unless ScriptHasKeys.
func ScriptWithoutKeys(d *definition.Definition) *definition.Definition {
	if !ScriptHasKeys(d) {
		return d
	}

	script := *d.Script
	script.Line = TitleWithoutKeys(script.Line)

	shown := *d
	shown.Script = &script
	shown.Title = TitleWithoutKeys(d.Title)
	shown.Run.Command = nil
	return &shown
}

// KeyedURLs returns the URLs in a text that may have a key.
func KeyedURLs(text string) []string { return urls.FindAllString(text, -1) }
