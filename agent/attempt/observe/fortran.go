package observe

import (
	"io"
	"os"
	"path"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/fortran"
	"consort/shared/script"
)

// clearCompiledModules takes back the reads of the Fortran modules whose sources the job has compiled. gfortran reads
// the old x.mod only to compare it with the new one.
func (o *observer) clearCompiledModules(files []markedFile, reads script.Reads) {
	modules := map[string][]int{} // by name
	isLinked := map[string]bool{} // objects that the job has used as they were, by name
	hasArchive := false
	for i, f := range files {
		name := path.Base(f.Path)
		switch ext := path.Ext(name); {
		case reads[i] == script.NotRead:
		case ext == ".mod" && !f.IsNamed:
			modules[name] = append(modules[name], i)
		case ext == ".o" && o.isAsReceived(f):
			isLinked[name] = true
		case ext == ".a" && o.isAsReceived(f):
			hasArchive = true
		}
	}
	if len(modules) == 0 {
		return
	}

	for i, f := range files {
		if reads[i] != script.Read || !fortran.IsSource(f.Path) {
			continue
		}
		name := path.Base(f.Path)
		object := strings.TrimSuffix(name, path.Ext(name)) + ".o"
		if hasArchive || isLinked[object] || isLinked[name+".o"] { // a tool may only have scanned the source
			continue
		}
		for _, module := range definedModules(o.root, f.Path) {
			if places := modules[module]; len(places) == 1 {
				reads[places[0]] = script.NotRead
			}
		}
	}
}

func (o *observer) isAsReceived(f markedFile) bool {
	after, err := o.stat(f.Path)
	return err == nil && after.Inode == f.Before.Inode && after.Modified == f.Before.Modified
}

func definedModules(root *os.Root, source string) []string {
	const mostBytes = 16 << 20
	file, _, err := jobfile.OpenIn(root, source)
	if err != nil {
		return nil
	}
	defer file.Close()
	text, _ := io.ReadAll(io.LimitReader(file, mostBytes)) // a module that is missed stays an input
	return fortran.Parse(string(text)).Defined
}
