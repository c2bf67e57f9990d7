package cli

import (
	"crypto/rand"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/cases"

	"consort/shared/delivery"
	"consort/shared/filelist"
)

// localNames chooses the paths of downloaded files. A name changes only if the disk cannot have it, or if it is taken.
// Equal calls in the same order give equal paths, so an interrupted download finds its files again.
type localNames struct {
	system      system
	report      func(message string) // is called for each changed name
	ignoresCase func() bool
	taken       map[string]bool      // paths, as system.normalName returns them
	takenFolded map[string]bool      // the keys of taken without case
	folders     map[[2]string]string // local paths, by the local path of the parent and the name at the server
}

func newLocalNames(dir string, s system, report func(string)) *localNames {
	return &localNames{
		system: s, report: report, ignoresCase: sync.OnceValue(func() bool { return ignoresCase(dir) }),
		taken: map[string]bool{}, takenFolded: map[string]bool{}, folders: map[[2]string]string{},
	}
}

// file returns the local path of a new file that has a relative path below the local folder parent.
func (n *localNames) file(parent, relative string) string {
	dir, name := path.Split(relative)
	return n.add(n.folder(parent, dir), name)
}

// folder is file for a folder, which can be asked for again.
func (n *localNames) folder(parent, relative string) string {
	for name := range strings.FieldsFuncSeq(relative, func(r rune) bool { return r == '/' }) {
		key := [2]string{parent, name}
		if n.folders[key] == "" {
			n.folders[key] = n.add(parent, name)
		}
		parent = n.folders[key]
	}
	return parent
}

// add returns the local path of a new file or folder directly in parent.
func (n *localNames) add(parent, name string) string {
	allowed, why := n.system.possibleName(allowedName(name)), "the original name is not allowed on this system"
	local := path.Join(parent, filelist.WithSuffix(allowed, ""))
	for number := 2; !n.take(local); number++ {
		local, why = path.Join(parent, filelist.WithSuffix(allowed, "-"+strconv.Itoa(number))), "the original name is taken"
	}

	if path.Base(local) != name {
		n.report(fmt.Sprintf("%.300q is saved as %q: %s", name, local, why))
	}
	return local
}

// take reserves a path. It returns false if the disk would take it for a path that is reserved already.
func (n *localNames) take(local string) bool {
	normal := n.system.normalName(local)
	folded := cases.Fold().String(normal)
	if n.taken[normal] || n.takenFolded[folded] && n.ignoresCase() {
		return false
	}
	n.taken[normal], n.takenFolded[folded] = true, true
	return true
}

// allowedName replaces what would lead to another folder, and control characters, which would break the list of paths.
func allowedName(name string) string {
	if name == "" || name == "." || name == ".." {
		return strings.Repeat("_", max(1, len(name)))
	}
	return strings.Map(func(r rune) rune {
		if r == '/' || unicode.IsControl(r) {
			return '_'
		}
		return r
	}, name)
}

// ignoresCase reports whether names that differ only in case are the same file in a folder, as on many network disks.
func ignoresCase(dir string) bool {
	name := ".consort-" + rand.Text()
	if os.MkdirAll(dir, 0o777) != nil || os.WriteFile(filepath.Join(dir, name), nil, 0o600) != nil {
		return false // no download can be written either
	}
	defer os.Remove(filepath.Join(dir, name))
	return !delivery.IsGone(filepath.Join(dir, strings.ToLower(name)))
}
