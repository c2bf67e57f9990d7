package receive

import (
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

func (o *Origin) IsCheckpoint(p string) bool {
	return slices.ContainsFunc(o.Checkpoints, func(pattern string) bool { return Covers(pattern, p) })
}

// NamesCheckpoint reports whether a pattern asks for a path clearly enough to transfer a file that would otherwise stay.
func (o *Origin) NamesCheckpoint(p string) bool {
	return slices.ContainsFunc(o.Checkpoints, func(pattern string) bool {
		return IsSpecific(pattern) && Covers(pattern, p) && spellsHiddenNames(pattern, p)
	})
}

// Covers matches like the site does.
func Covers(pattern, p string) bool {
	c := definition.Checkpoint{Files: []string{pattern}}
	return !project.IsAncestor(p) && project.LevelsUp(pattern) == project.LevelsUp(p) && c.Covers(p)
}

// IsSpecific reports whether a pattern spells out some part of a name, unlike "**" and ".*".
func IsSpecific(pattern string) bool { return wildcards.ReplaceAllString(pattern, "") != "" }

var wildcards = lazyregexp.New(`\[[^]]*\]|[*?./]`)

func spellsHiddenNames(pattern, p string) bool {
	for name := range strings.SplitSeq(p, "/") {
		lower := strings.ToLower(name)
		if strings.HasPrefix(lower, ".git") || strings.HasPrefix(lower, definition.ReservedDir) {
			return false
		}
		spells := func(part string) bool { return project.IsHidden(part) && IsSpecific(part) && Covers(part, name) }
		if project.IsHiddenOutput(name) && !slices.ContainsFunc(strings.Split(pattern, "/"), spells) {
			return false
		}
	}
	return true
}
