// Package layered makes one conda environment of a base and of wheels, which uv or pip has installed into prefixes of
// their own. The result is what the installer would have made of the base, but costs only its folders:
//
//   - Each file of a wheel is a hard link, as in an environment of uv. So wheels find each other's libraries.
//   - A folder of the base is a symbolic link, unless the wheels change something in it.
//   - A text that leads to the base's programs or modules, such as a script, is a copy that leads to the environment's.
//   - Where two layers have a file, the upper one wins. A wheel replaces the base's distribution of its name.
//
// The layers can have links that the code of a package has made. None is followed.
package layered

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Layer is a prefix with installed packages.
type Layer struct {
	Prefix     string
	Programs   []string // its text files that lead to the programs or modules of the prefix ProgramsOf
	ProgramsOf string
}

// Shared counts the files that take no room of their own.
type Shared struct{ Bytes, Files int64 }

// Conflict means that the layers cannot be in one environment.
type Conflict struct{ problem string }

func (c *Conflict) Error() string { return c.problem }

// Link makes a read-only environment at a path that does not exist yet. It syncs the content of the copies, but not the
// folders, so the caller must be able to notice a missing file after a power cut.
func Link(ctx context.Context, prefix string, base Layer, wheels []Layer) (Shared, error) {
	l := &linker{prefix: prefix, base: &base, isOpen: map[string]bool{}}
	layers := []*Layer{l.base}
	for i := range wheels {
		layers = append(layers, &wheels[i])
	}

	var err error
	if l.isLeftOut, err = replacedFiles(base, wheels); err != nil {
		return Shared{}, err
	}
	for name := range l.isLeftOut {
		l.open(path.Dir(name))
	}
	for _, name := range base.Programs {
		l.open(path.Dir(name))
	}
	l.open("bin") // Python finds its prefix by the real path of its program

	err = l.linkFolder(ctx, ".", layers)
	return l.shared, err
}

// linker knows files by their paths in the prefix, with slashes.
type linker struct {
	prefix    string
	base      *Layer
	isLeftOut map[string]bool // files and folders of the base
	isOpen    map[string]bool // folders of the base that must not be symbolic links
	shared    Shared
}

func (l *linker) open(folder string) {
	for ; !l.isOpen[folder]; folder = path.Dir(folder) {
		l.isOpen[folder] = true
	}
}

// entry is a name in a folder, with the layers that have it.
type entry struct {
	fs.DirEntry // in the uppermost
	layers      []*Layer
}

func (l *linker) linkFolder(ctx context.Context, folder string, layers []*Layer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entries, wasEmpty, err := l.entriesOf(folder, layers)
	if err != nil {
		return err
	}
	dir := filepath.Join(l.prefix, folder)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	for name, e := range entries {
		top := e.layers[len(e.layers)-1]
		switch {
		case !e.IsDir():
			err = l.linkFile(name, e, top)
		case top == l.base && !l.isOpen[name]:
			err = os.Symlink(filepath.Join(top.Prefix, name), filepath.Join(l.prefix, name))
		default:
			err = l.linkFolder(ctx, name, e.layers)
		}
		if err != nil {
			return err
		}
	}

	// Python would import an empty folder of a replaced distribution as a namespace package.
	if layers[len(layers)-1] == l.base && !wasEmpty && os.Remove(dir) == nil {
		return nil
	}
	return os.Chmod(dir, 0o555)
}

// entriesOf returns by their paths what the layers have in a folder.
func (l *linker) entriesOf(folder string, layers []*Layer) (entries map[string]entry, wasEmpty bool, _ error) {
	entries = map[string]entry{}
	wasEmpty = true
	for _, layer := range layers {
		listed, err := os.ReadDir(filepath.Join(layer.Prefix, folder))
		if err != nil {
			return nil, false, err
		}
		for _, e := range listed {
			wasEmpty = false
			name := path.Join(folder, e.Name())
			if layer == l.base && l.isReplaced(name) {
				continue
			}
			lower, isTaken := entries[name]
			if isTaken && lower.IsDir() != e.IsDir() {
				return nil, false, &Conflict{fmt.Sprintf("%.200q is a directory in one package, and a file or link in another", name)}
			}
			entries[name] = entry{e, append(lower.layers, layer)}
		}
	}
	return entries, wasEmpty, nil
}

// isReplaced also holds for the compiled form of a module that is left out.
func (l *linker) isReplaced(name string) bool {
	folder, file := path.Split(name)
	if parent, isCache := strings.CutSuffix(folder, "/__pycache__/"); isCache {
		module, _, _ := strings.Cut(file, ".")
		return l.isLeftOut[name] || l.isLeftOut[parent+"/"+module+".py"]
	}
	return l.isLeftOut[name]
}

func (l *linker) linkFile(name string, e fs.DirEntry, layer *Layer) error {
	from := filepath.Join(layer.Prefix, name)
	to := filepath.Join(l.prefix, name)
	info, err := e.Info()
	switch {
	case err != nil:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		return copyLink(to, from)
	case !info.Mode().IsRegular():
		return nil // no package has a device or a socket
	case slices.Contains(layer.Programs, name):
		return copyProgram(to, from, info, layer.ProgramsOf, l.prefix)
	case os.Link(from, to) == nil:
		l.shared.Bytes += info.Size()
		l.shared.Files++
		return nil
	}

	// Some file systems have no hard links between folders. Other errors come again.
	if layer == l.base && !strings.HasPrefix(name, "bin/python") {
		return os.Symlink(from, to)
	}
	return copyFile(to, from, info)
}
