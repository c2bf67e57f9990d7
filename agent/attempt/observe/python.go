package observe

import (
	"io/fs"
	"os"
	"path"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/script"
)

// addImports counts a Python module as read if the job has written or read its compiled form. Python does not open a
// source that has one, and a new one shows an import even without access times.
func (m *Marks) addImports(root *os.Root, reads script.Reads) {
	places := map[string]int{}
	dirs := map[string]bool{}
	for i, f := range m.Files {
		switch path.Ext(f.Path) {
		case ".py":
			places[f.Path] = i
			dirs[path.Dir(f.Path)] = true
		case ".pyc":
			places[f.Path] = i
		}
	}

	for dir := range dirs {
		cache := path.Join(dir, "__pycache__")
		entries, _ := fs.ReadDir(jobfile.FS(root), cache) // most directories have none
		for _, e := range entries {
			module, _, _ := strings.Cut(e.Name(), ".")
			source, found := places[path.Join(dir, module+".py")]
			if !found {
				continue
			}
			access := script.Read
			if compiled, isGiven := places[path.Join(cache, e.Name())]; isGiven {
				access = reads[compiled]
			}
			reads[source] = max(reads[source], access)
		}
	}
}
