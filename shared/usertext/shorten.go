package usertext

import (
	"unicode/utf8"

	"consort/shared/lazyregexp"
)

// Clip returns the start of a text: at most so many bytes, and only whole letters. It is for limits of storage, and
// does not mark the cut.
func Clip(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	for bytes > 0 && !utf8.RuneStart(text[bytes]) {
		bytes--
	}
	return text[:bytes]
}

// ShortenBytes is Clip with "…" after a cut.
func ShortenBytes(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return Clip(text, bytes) + "…"
}

// ClipLetters is Clip with a limit in letters.
func ClipLetters(text string, letters int) string {
	for at := range text { // it stops early, because a text can have megabytes
		if letters--; letters < 0 {
			return text[:at]
		}
	}
	return text
}

// Shorten returns a text with at most so many letters. After a cut, the last one is "…".
func Shorten(text string, letters int) string {
	if len(ClipLetters(text, letters)) == len(text) {
		return text
	}
	return ClipLetters(text, letters-1) + "…"
}

var manyDecimals = lazyregexp.New(`(\.0*[1-9]\d{3})\d{2,}`)

// ShortenDecimals replaces the last decimals of each long number in a text by an ellipsis.
func ShortenDecimals(text string) string { return manyDecimals.ReplaceAllString(text, "$1…") }
