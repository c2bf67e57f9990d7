package rocrate

import (
	"cmp"
	"path"
	"strings"

	"consort/shared/definition"
)

// sourceTypes has the media types of scripts and records, which definition.TypeByEnding does not know.
var sourceTypes = map[string]string{
	".py":    "text/x-python",
	".sh":    "application/x-sh",
	".bash":  "application/x-sh",
	".r":     "text/x-r",
	".jl":    "text/x-julia",
	".awk":   "text/x-awk",
	".c":     "text/x-c",
	".f90":   "text/x-fortran",
	".jsonl": "application/jsonl",
	".lock":  "text/plain",
	".list":  "text/plain",
}

// guessMediaType returns a media type for a file whose record has none. A guess is prose, because it is no fact of the
// records, and a later release may guess better.
func guessMediaType(name string) prose {
	source := sourceTypes[strings.ToLower(path.Ext(name))]
	return prose(cmp.Or(definition.TypeByEnding(name), source, definition.AnyType))
}
