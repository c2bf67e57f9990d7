package wanted

import (
	"encoding/json"
	"strings"
)

// exportMark begins an environment.yml that stands for a file of another kind, such as uv.lock. The next line is a
// comment with its Origin.
const exportMark = "# exported by consort run\n# "

// Origin says how to install the entries of a list. It is no part of the list's fingerprint.
type Origin struct {
	UV *UVProject // if not nil, uv chooses the files, and the entries only identify the list

	IsInstalled bool // the entries are the packages of an environment, and may conflict with each other
	IsComplete  bool // that environment is on the job's platform, so nothing is to be added
}

// UVProject is a pyproject.toml or a script whose packages "uv export" lists.
type UVProject struct {
	File     string
	Lock     string // empty for a script without a lock file
	IsScript bool
	IsPylock bool     // File and Lock are a pylock.toml, which needs no export
	Options  []string // of "uv export"
	Settings string   // a fingerprint of what uv reads in a pyproject.toml
}

// Export returns the text that stands for a file, given an environment.yml.
func Export(origin Origin, environment []byte) []byte {
	line, _ := json.Marshal(origin) // it has only texts and booleans
	return []byte(exportMark + string(line) + "\n" + string(environment))
}

func (r *reader) readExport(file, text string) {
	line, _, _ := strings.Cut(strings.TrimPrefix(text, exportMark), "\n")
	if err := json.Unmarshal([]byte(line), &r.Origin); err != nil {
		r.refuse(place{file, 2}, "%v", err)
	}
	r.readEnvironment(file+" (exported)", text)
}
