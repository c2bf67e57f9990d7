package script

import (
	"path"
	"strings"
	"unicode"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// ReproductionPrefix begins the names of the definitions and sweeps that "consort reproduce" creates.
const ReproductionPrefix = "re-"

var (
	quotedWord    = lazyregexp.New(`(?:'[^']*'|\\'|[^\s'])+`) // as shellword.Join writes it
	withoutQuotes = strings.NewReplacer(`\'`, "'", "'", "").Replace
)

// ShownName returns the name that people see and type for a stored definition. For a script, that is the file in its
// command, such as "fit.py", or "fit" if the command is not known. A published code keeps its name.
func ShownName(stored, command string) string {
	if !ids.IsScript(stored) {
		return stored
	}

	for _, word := range quotedWord.FindAllString(command, -1) {
		file := path.Base(withoutQuotes(word))
		isOption := strings.HasPrefix(word, "-") || !strings.ContainsFunc(file, unicode.IsLetter)
		if !isOption && IsNamedAfter(stored, file) {
			return file
		}
	}
	return ids.ShortName(stored)
}

// ShownNameOf is ShownName for a definition that a coordinator has stored.
func ShownNameOf(d *definition.Definition) string { return ShownName(d.Name, d.CommandLine()) }

// IsNamedAfter reports whether a file gives a script, or its reproduction, this stored name. fit.py and fit.sh share one.
func IsNamedAfter(stored, file string) bool {
	name := Name(file)
	return ids.ShortName(stored) == name || ids.ShortName(stored) == ReproductionName(name)
}

// ReproductionName returns the name in the definition that reproduces a code or a script.
func ReproductionName(name string) string {
	return strings.TrimRight(usertext.Clip(ReproductionPrefix+name, ids.MaxScriptName), "-_.")
}
