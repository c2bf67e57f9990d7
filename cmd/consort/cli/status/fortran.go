package status

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/fortran"
)

func (p *Project) modulesIn(path string) fortran.Modules {
	m, isKnown := p.modules[path]
	if !isKnown && fortran.IsSource(path) {
		text, _ := os.ReadFile(path) // a deleted source has no modules
		m = fortran.Parse(string(text))
		p.modules[path] = m
	}
	return m
}

func (p *Project) definedModules(source string) []string { return p.modulesIn(source).Defined }

// hasCompiled reports whether a run has read the source of a module, and not the module. A compiler leaves a module alone
// that would stay the same, as make does with its targets.
func (p *Project) hasCompiled(s *history.Step, path string) bool {
	if filepath.Ext(path) != ".mod" {
		return false
	}
	inputs := p.record.LoadInputs(s).Files
	if _, isInput := inputs[path]; isInput {
		return false
	}
	for source := range inputs {
		if slices.Contains(p.definedModules(source), filepath.Base(path)) {
			return true
		}
	}
	return false
}

// changedModules returns the modules of a source, without those whose compiled file is still as a run has written it.
// An edit of a comment or of a procedure's body leaves that file alone, and the module's users need no new build.
func (p *Project) changedModules(s *history.Step, source string) []string {
	return slices.DeleteFunc(slices.Clone(p.modulesIn(source).Defined), func(module string) bool {
		for path, old := range s.Outputs {
			if strings.EqualFold(filepath.Base(path), module) {
				made, isMade := p.record.At(path)
				return isMade && made.Step.Outputs[path].SHA256 == old.SHA256
			}
		}
		return false
	})
}
