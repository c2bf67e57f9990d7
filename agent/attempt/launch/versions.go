package launch

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

const (
	// maxVersionCommands limits how many programs are asked for their version, because Facts must fit into a Raft
	// command.
	maxVersionCommands = 20
	// maxVersion is the greatest number of characters of a version.
	maxVersion = 100
	// unknownVersion is the version of software that did not report one.
	unknownVersion = "unknown"
)

// VersionCommands returns the commands by which the software of a definition reports its version, with the software's
// names. Software whose version is in the site's policy is left out.
func VersionCommands(d *definition.Definition, known []siteapi.Software) (names []string, commands [][]string) {
	for _, s := range d.Software {
		byPolicy := slices.ContainsFunc(known, func(k siteapi.Software) bool { return k.Name == s.Name })
		if byPolicy || batch.CheckCommand(s.Report) != nil || len(names) == maxVersionCommands {
			continue
		}
		names, commands = append(names, s.Name), append(commands, s.Report)
	}
	return names, commands
}

// ReadVersions returns the versions that the commands of VersionCommands reported.
func ReadVersions(dir string, asked []string) []siteapi.Software {
	var all []siteapi.Software
	for i, name := range asked {
		version := unknownVersion
		if text, ok := batch.ReadReport(dir, i); ok {
			version = findVersion(text)
		}
		all = append(all, siteapi.Software{Name: name, Version: version})
	}
	return all
}

// versionToken matches a version: a number, then numbers or words with dots in front.
var versionToken = lazyregexp.New(`[0-9]+(\.[0-9A-Za-z-]+)+`)

// VersionIn returns the first text that looks like a version in the output of a program, or nothing.
func VersionIn(text []byte) string {
	token := versionToken.Find(text)
	return string(token[:min(len(token), maxVersion)])
}

// findVersion finds the version in the output of a program: the first text that looks like one, or else the first
// line that is not blank.
func findVersion(text []byte) string {
	if version := VersionIn(text); version != "" {
		return version
	}
	for line := range strings.Lines(strings.ToValidUTF8(string(text), string(utf8.RuneError))) {
		if line = visibleText(line); line != "" {
			return line
		}
	}
	return unknownVersion
}

// visibleText returns the beginning of a line without invisible characters.
func visibleText(line string) string {
	line = strings.Map(func(r rune) rune {
		if r == '\t' {
			return ' '
		}
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, line)
	if runes := []rune(strings.TrimSpace(line)); len(runes) > maxVersion {
		line = string(runes[:maxVersion])
	}
	return strings.TrimSpace(line)
}
