package script

import (
	"cmp"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

var variedName = lazyregexp.New(`\{[A-Za-z]\w*\}`)

// Field returns the server's name for something that a sweep varies. UWS has taken some names, such as "phase".
func Field(name string) string {
	if definition.IsReservedField(name) && !strings.HasPrefix(name, definition.ResourcePrefix) {
		return "my_" + name
	}
	return name
}

// FillCommand puts the values of a row, by their fields, into the command of its sweep. {NAME} stays without a value.
func FillCommand(command string, values map[string]string) string {
	return quotedWord.ReplaceAllStringFunc(command, func(quoted string) string {
		word := withoutQuotes(quoted)
		filled := variedName.ReplaceAllStringFunc(word, func(name string) string {
			return cmp.Or(values[Field(strings.Trim(name, "{}"))], name)
		})
		if filled == word {
			return quoted
		}
		return shellword.Quote(filled)
	})
}
