// Package starter has the definition with which an author begins: a Python script that makes a plot, or a notebook
// or script of the author.
package starter

import (
	_ "embed"
	"fmt"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
)

var (
	//go:embed definition.toml
	source string
	//go:embed plot.py
	script []byte
	//go:embed lc.csv
	sample []byte
)

// CheckName returns an error for a text that cannot be the name of a code.
func CheckName(name string) error {
	if ids.ValidName(name) {
		return nil
	}
	return fmt.Errorf("%.60q cannot be the name of a code; use lower-case words with hyphens, such as light-curve", name)
}

// Files returns the files of a new definition by their paths. lc.csv is not part of it, but an input to try it with.
func Files(name string) (map[string][]byte, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	text := strings.Replace(source, `name = "starter"`, `name = "`+name+`"`, 1)
	return map[string][]byte{definition.MainFile: []byte(text), "plot.py": script, "lc.csv": sample}, nil
}
