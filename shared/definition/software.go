package definition

import (
	"cmp"
	"slices"
	"strings"
)

// Satisfies reports whether an installed version is one of those that Software.Version wants, such as ">=2.25, <3". A
// wanted version without an operator, or with "=", matches all versions that begin with it: 2.25 matches 2.25.1.
//
// A text that does not begin with a number cannot be compared, and satisfies everything.
func Satisfies(installed, wanted string) bool {
	has := versionIn(installed)
	if has == "" {
		return true
	}
	for clause := range strings.SplitSeq(wanted, ",") {
		clause = strings.TrimSpace(clause)
		version := strings.TrimLeft(clause, "<>=")
		if limit := versionIn(version); limit != "" && !compareBy(clause[:len(clause)-len(version)], has, limit) {
			return false
		}
	}
	return true
}

// versionIn returns the version at the start of a text, in lower case. It is empty if the text does not begin with a
// number. What follows a space is a comment.
func versionIn(text string) string {
	text, _, _ = strings.Cut(strings.ToLower(strings.TrimSpace(text)), " ")
	text = strings.TrimPrefix(text, "v")
	if text == "" || !isDigit(text[0]) {
		return ""
	}
	return text
}

func compareBy(operator, has, limit string) bool {
	order, begins := compareVersions(has, limit)
	switch operator {
	case ">=":
		return order >= 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case "<":
		return order < 0
	}
	return begins
}

// compareVersions compares number by number and word by word. begins reports whether x begins with y.
func compareVersions(x, y string) (order int, begins bool) {
	for x != "" || y != "" {
		begins = begins || y == ""
		var a, b versionPart
		a, x = cutVersion(x)
		b, y = cutVersion(y)
		order = cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(len(a.number), len(b.number)),
			cmp.Compare(a.number, b.number), cmp.Compare(a.word, b.word))
		if order != 0 {
			return order, begins
		}
	}
	return 0, true
}

// versionPart is a number or a word of a version. The zero value is the number 0, and also a missing part: 1.0 equals 1.
type versionPart struct {
	rank   int
	number string // without zeros at the beginning
	word   string
}

// Ranks of parts other than 0.
const (
	rankEarly  = -1 // a word of a version before the release, such as rc
	rankWord   = 1
	rankNumber = 2
)

var earlyWords = []string{"a", "alpha", "b", "beta", "dev", "pre", "rc"}

// cutVersion returns the first part of a version and the rest.
func cutVersion(text string) (part versionPart, rest string) {
	text = text[span(text, isSeparator):]
	if n := span(text, isDigit); n > 0 {
		if part.number = text[span(text[:n], isZero):n]; part.number != "" {
			part.rank = rankNumber
		}
		return part, text[n+span(text[n:], isSeparator):]
	}

	n := span(text, isWord)
	if part.word = text[:n]; part.word != "" {
		part.rank = rankWord
	}
	if slices.Contains(earlyWords, part.word) {
		part.rank = rankEarly
	}
	return part, text[n+span(text[n:], isSeparator):]
}

// span returns how many bytes at the start of a text are of one kind.
func span(text string, is func(byte) bool) int {
	n := 0
	for n < len(text) && is(text[n]) {
		n++
	}
	return n
}

func isZero(c byte) bool      { return c == '0' }
func isDigit(c byte) bool     { return c >= '0' && c <= '9' }
func isSeparator(c byte) bool { return c == '.' || c == '_' || c == '+' || c == '-' }
func isWord(c byte) bool      { return !isDigit(c) && !isSeparator(c) }

// ImageDigest returns the digest at the end of Image, such as "sha256:…", or "".
func (s Software) ImageDigest() string {
	if i := strings.LastIndex(s.Image, "sha256:"); i >= 0 {
		return s.Image[i:]
	}
	return ""
}
