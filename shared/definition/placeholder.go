package definition

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// kind is the kind of a part: literal text or a placeholder.
type kind int

const (
	literal kind = iota
	paramRef
	inputRef
	resourceRef
	scriptRef
	jobRef
)

// part is a piece of literal text, or one placeholder.
type part struct {
	kind kind
	text string // the literal text, or the name in the placeholder
}

var placeholderPattern = lazyregexp.New(
	`^\{(?:(param|input)\.([A-Za-z][A-Za-z0-9_]*)|resource\.([a-z]+)|(script)|job\.(id|label|run_limit))\}`)

// parseParts splits a text at its placeholders. "{{" is a literal brace. A brace that is not followed by a letter is
// also literal, so that JSON and most other texts need no escapes.
func parseParts(s string) ([]part, error) {
	var parts []part
	var text strings.Builder
	flush := func() {
		if text.Len() > 0 {
			parts = append(parts, part{literal, text.String()})
			text.Reset()
		}
	}

	for i := 0; i < len(s); {
		if s[i] != '{' || i+1 == len(s) || !isLetter(s[i+1]) && s[i+1] != '{' {
			text.WriteByte(s[i])
			i++
			continue
		}
		if s[i+1] == '{' {
			text.WriteByte('{')
			i += 2
			continue
		}
		m := placeholderPattern.FindStringSubmatch(s[i:])
		if m == nil {
			return nil, fmt.Errorf("%q is not a placeholder; "+
				"supported: {param.NAME}, {input.NAME}, {resource.KEY}, {script}; for a literal brace, write {{; "+
				"run.command also has {job.id}, {job.label} and {job.run_limit}",
				clip(cutAfter(s[i:], '}')))
		}
		flush()
		parts = append(parts, newPlaceholder(m))
		i += len(m[0])
	}
	flush()
	return parts, nil
}

// newPlaceholder returns the placeholder for a match of placeholderPattern.
func newPlaceholder(m []string) part {
	switch {
	case m[1] == "param":
		return part{paramRef, m[2]}
	case m[1] == "input":
		return part{inputRef, m[2]}
	case m[3] != "":
		return part{resourceRef, m[3]}
	case m[5] != "":
		return part{jobRef, m[5]}
	}
	return part{kind: scriptRef}
}

// jobLabel is the only placeholder of the job that has a user's text.
var jobLabel = part{jobRef, "label"}

func hasJobPlaceholder(s string) bool {
	if !strings.Contains(s, "{job.") {
		return false
	}
	parts, _ := parseParts(s)
	return slices.ContainsFunc(parts, func(p part) bool { return p.kind == jobRef })
}

func isLetter(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }

// cutAfter returns s up to and including the first c. If there is no c, it returns the first 40 bytes.
func cutAfter(s string, c byte) string {
	if i := strings.IndexByte(s, c); i >= 0 {
		return s[:i+1]
	}
	return usertext.Clip(s, 40)
}
