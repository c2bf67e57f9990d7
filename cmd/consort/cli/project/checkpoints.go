package project

import (
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// Checkpoints are the patterns of --checkpoint, as paths.
type Checkpoints []string

// Cover reports whether a pattern matches a path.
func (c Checkpoints) Cover(p string) bool {
	return slices.ContainsFunc(c, func(pattern string) bool { return Covers(pattern, p) })
}

// Name reports whether a pattern asks for a path clearly enough to transfer a file that would otherwise stay.
func (c Checkpoints) Name(p string) bool {
	return slices.ContainsFunc(c, func(pattern string) bool {
		return IsSpecific(pattern) && Covers(pattern, p) && spellsHiddenNames(pattern, p)
	})
}

// Covers matches like the site does.
func Covers(pattern, p string) bool {
	c := definition.Checkpoint{Files: []string{pattern}}
	return !IsAncestor(p) && LevelsUp(pattern) == LevelsUp(p) && c.Covers(p)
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
		spells := func(part string) bool { return filelist.IsHidden(part) && IsSpecific(part) && Covers(part, name) }
		if filelist.IsHiddenOutput(name) && !slices.ContainsFunc(strings.Split(pattern, "/"), spells) {
			return false
		}
	}
	return true
}
