package script

import (
	"maps"
	"slices"
	"strings"

	"consort/shared/shellword"
)

// RunnerVariable holds the program that executes a notebook.
const RunnerVariable = "NOTEBOOK_RUNNER"

// VariablesText returns variables as a user would type them in a shell.
func VariablesText(variables map[string]string) string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		words = append(words, name+"="+shellword.Quote(variables[name]))
	}
	return strings.Join(words, " ")
}
