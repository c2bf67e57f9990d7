// Package fortran finds the modules in Fortran sources.
package fortran

import (
	"strings"

	"consort/shared/lazyregexp"
)

// Modules has the modules of one source, by the names of their compiled files, such as constants.mod.
type Modules struct {
	Defined []string
	Used    []string
}

var (
	sourceName = lazyregexp.New(`(?i)\.(f(|or|pp|\d\d)|inc)$`)
	comment    = lazyregexp.New(`!.*`)
	moduleLine = lazyregexp.New(`(?m)^\s*module[ \t]+(\w+)\s*$`)
	useLine    = lazyregexp.New(`(?m)^\s*(?:use[ \t]*(?:,[ \t]*non_intrinsic[ \t]*)?::|use[ \t]|submodule[ \t]*\()[\s&]*(\w+)`)
)

// IsSource reports whether a path has the extension of a Fortran source.
func IsSource(path string) bool { return sourceName.MatchString(path) }

// Parse reads a source.
func Parse(source string) (m Modules) {
	code := comment.ReplaceAllString(strings.ToLower(source), "")
	code = strings.ReplaceAll(code, ";", "\n")
	for _, match := range moduleLine.FindAllStringSubmatch(code, -1) {
		m.Defined = append(m.Defined, match[1]+".mod")
	}
	for _, match := range useLine.FindAllStringSubmatch(code, -1) {
		m.Used = append(m.Used, match[1]+".mod")
	}
	return m
}
