// Package shellword writes words for commands that people copy into a POSIX shell.
package shellword

import (
	"strings"

	"consort/shared/lazyregexp"
)

var plain = lazyregexp.New(`^[A-Za-z0-9_@%+=:,./-]+$`)

// Quote returns a word as it is if a shell would read it so, and otherwise in single quotes.
func Quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Join returns a command whose words a shell would read as they are.
func Join(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}
