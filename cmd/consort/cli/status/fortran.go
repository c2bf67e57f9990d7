package status

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/lazyregexp"
)

// modules has the Fortran modules of one source, by the names of their compiled files, such as constants.mod.
type modules struct {
	defined []string
	used    []string
}

var (
	fortranName    = lazyregexp.New(`(?i)\.(f(|or|pp|\d\d)|inc)$`)
	fortranComment = lazyregexp.New(`!.*`)
	moduleLine     = lazyregexp.New(`(?m)^\s*module[ \t]+(\w+)\s*$`)
	useLine        = lazyregexp.New(`(?m)^\s*(?:use[ \t]*(?:,[ \t]*non_intrinsic[ \t]*)?::|use[ \t]|submodule[ \t]*\()[\s&]*(\w+)`)
)

func parseModules(source string) (m modules) {
	code := fortranComment.ReplaceAllString(strings.ToLower(source), "")
	code = strings.ReplaceAll(code, ";", "\n")
	for _, match := range moduleLine.FindAllStringSubmatch(code, -1) {
		m.defined = append(m.defined, match[1]+".mod")
	}
	for _, match := range useLine.FindAllStringSubmatch(code, -1) {
		m.used = append(m.used, match[1]+".mod")
	}
	return m
}

func (p *Project) modulesIn(path string) modules {
	m, isKnown := p.modules[path]
	if !isKnown && fortranName.MatchString(path) {
		text, _ := os.ReadFile(path) // a deleted source has no modules
		m = parseModules(string(text))
		p.modules[path] = m
	}
	return m
}

func (p *Project) definedModules(source string) []string { return p.modulesIn(source).defined }

// changedModules returns the modules of a source, without those whose compiled file is still as a run has written it.
// An edit of a comment or of a procedure's body leaves that file alone, and the module's users need no new build.
func (p *Project) changedModules(s *history.Step, source string) []string {
	return slices.DeleteFunc(slices.Clone(p.modulesIn(source).defined), func(module string) bool {
		for path, old := range s.Outputs {
			if strings.EqualFold(filepath.Base(path), module) {
				made, isMade := p.record.At(path)
				return isMade && made.Step.Outputs[path].SHA256 == old.SHA256
			}
		}
		return false
	})
}
