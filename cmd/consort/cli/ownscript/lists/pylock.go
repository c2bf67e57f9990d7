package lists

import (
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages/solve"
	"consort/shared/packages/wanted"
)

// pylockName matches the names that PEP 751 allows.
var pylockName = lazyregexp.New(`^pylock\.([^.]+\.)?toml$`)

// exportPylock lists the locked versions, which identify the list and show its local packages. Package solve takes the
// files from the lock file itself.
func (p *Project) exportPylock(file string) (*environment, error) {
	lines, python, err := solve.PylockEntries(p.local(file))
	if err != nil {
		return nil, err
	}

	e := withPip(lines)
	e.origin.UV = &wanted.UVProject{File: file, Lock: file, IsPylock: true}
	e.allowedPython = strings.ReplaceAll(python, " ", "")
	return e, nil
}
