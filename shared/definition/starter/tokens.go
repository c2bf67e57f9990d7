package starter

import (
	"iter"
	"strings"
)

// tokens splits Python into comments, quoted texts, backslashes that continue a line, and single bytes.
func tokens(source string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := source; rest != ""; {
			n := tokenLength(rest)
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func tokenLength(source string) int {
	switch {
	case source[0] == '#':
		comment, _, _ := strings.Cut(source, "\n")
		return len(comment)
	case strings.HasPrefix(source, `"""`), strings.HasPrefix(source, "'''"):
		return quotedLength(source, source[:3])
	case source[0] == '"', source[0] == '\'':
		return quotedLength(source, source[:1])
	case strings.HasPrefix(source, "\\\n"):
		return 2
	}
	return 1
}

// quotedLength returns 1 for a quotation mark that is never closed.
func quotedLength(source, mark string) int {
	for i := len(mark); i < len(source) && (source[i] != '\n' || len(mark) == 3); i++ {
		if source[i] == '\\' {
			i++
		} else if strings.HasPrefix(source[i:], mark) {
			return i + len(mark)
		}
	}
	return 1
}

// nesting returns 1 for an opening bracket, and -1 for a closing one.
func nesting(token string) int {
	switch token {
	case "(", "[", "{":
		return 1
	case ")", "]", "}":
		return -1
	}
	return 0
}

// split cuts code at the separators outside of brackets and texts, and leaves out empty parts. It stops at a closing
// bracket that the code has not opened.
func split(code, separator string) (parts []string) {
	depth, start, end := 0, 0, 0
	for token := range tokens(code + separator) {
		if depth += nesting(token); depth < 0 || depth == 0 && token == separator {
			if part := strings.TrimSpace(code[start:end]); part != "" {
				parts = append(parts, part)
			}
			start = end + 1
		}
		if depth < 0 {
			break
		}
		end += len(token)
	}
	return parts
}

// withoutTexts replaces each byte of the quoted texts with a quotation mark, so that a search finds only code.
func withoutTexts(code string) string {
	var b strings.Builder
	for token := range tokens(code) {
		if len(token) > 1 {
			token = strings.Repeat(`"`, len(token))
		}
		b.WriteString(token)
	}
	return b.String()
}
