package script

import (
	"cmp"
	"path"
	"strings"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

var notInName = lazyregexp.New(`^[^a-z]+|[^a-z0-9]+`)

// Name returns the name in the definition of a script. Its digest covers the name, so this rule cannot change.
func Name(file string) string {
	file = strings.ToLower(path.Base(file))
	name := strings.Trim(notInName.ReplaceAllString(strings.TrimSuffix(file, path.Ext(file)), "-"), "-")
	return cmp.Or(strings.Trim(name[:min(len(name), ids.MaxScriptName)], "-"), "script")
}
