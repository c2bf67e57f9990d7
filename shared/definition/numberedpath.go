package definition

import (
	"fmt"
	"path"
	"strings"
)

// NumberedPath returns the path of a file of the input in the working directory, in format 1. A directory for several
// files keeps the users' file names, made safe and with a number in front: the place of the file among all inputs.
func (in *Input) NumberedPath(fileName string, number int) string {
	if !in.KeepsNames() {
		return in.File
	}
	return path.Join(in.File, fmt.Sprintf("%03d-%s", number, safeName(fileName)))
}

// safeName replaces everything except letters, digits, dots, hyphens and underscores, and keeps the last 100
// characters.
func safeName(name string) string {
	keep := func(r rune) rune {
		if r < 0x80 && (r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("._-", r)) {
			return r
		}
		return '_'
	}
	name = strings.Map(keep, name)
	name = name[max(0, len(name)-100):]
	if name == "" {
		return "file"
	}
	return name
}
