package script

import (
	"path"
	"slices"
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
		if !isOption && isNamedAfter(stored, file) {
			return file
		}
	}
	return ids.ShortName(stored)
}

// ShownNameOf is ShownName for a definition that a coordinator has stored.
func ShownNameOf(d *definition.Definition) string { return ShownName(d.Name, d.CommandLine()) }

// ListedName is ShownName for a name that stands beside a version. The reproductions of fit.py have their own series
// of versions, so they are re-fit.py.
func ListedName(stored, command string) string {
	file := ShownName(stored, command)
	if short := ids.ShortName(stored); ids.IsScript(stored) && file != short && Name(file) != short {
		return ReproductionPrefix + file
	}
	return file
}

// NamesFor returns the names, without an owner, of the definitions that a typed file can mean.
func NamesFor(file string) []string {
	original := strings.TrimPrefix(path.Base(file), ReproductionPrefix)
	return slices.Compact([]string{Name(file), ReproductionName(Name(original)), ReproductionName(Name(file))})
}

// IsMeant reports whether a typed file means a ListedName. Without a version, fit.py includes its reproductions.
func IsMeant(listed, file, version string) bool {
	return listed == file || version == "" && listed == ReproductionPrefix+file
}

// isNamedAfter reports whether a file gives a script, or its reproduction, this stored name. fit.py and fit.sh share one.
func isNamedAfter(stored, file string) bool {
	name := Name(file)
	return ids.ShortName(stored) == name || ids.ShortName(stored) == ReproductionName(name)
}

// ReproductionName returns the name in the definition that reproduces a code or a script.
func ReproductionName(name string) string {
	return strings.TrimRight(usertext.Clip(ReproductionPrefix+name, ids.MaxScriptName), "-_.")
}
