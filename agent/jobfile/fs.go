package jobfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
)

// FS returns the files in root. Unlike root.FS, it accepts names that are not UTF-8, which a code can write. It
// shows the files as they are on the file server.
func FS(root *os.Root) fs.FS { return anyNames{root} }

type anyNames struct{ root *os.Root }

func (a anyNames) Open(name string) (fs.File, error) {
	f, err := a.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (a anyNames) Lstat(name string) (fs.FileInfo, error) {
	if dir, err := a.root.Open(path.Dir(name) + onlyFolder); err == nil {
		refreshIn(dir, "")
		refreshIn(dir, path.Base(name))
		dir.Close()
	}
	return a.root.Lstat(name)
}

func (a anyNames) ReadLink(name string) (string, error) { return a.root.Readlink(name) }

func (a anyNames) ReadDir(name string) ([]fs.DirEntry, error) {
	f, err := a.root.Open(name + onlyFolder)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	refreshIn(f, "")
	names, err := f.Readdirnames(-1)
	for _, name := range names {
		refreshIn(f, name)
	}
	if _, seekErr := f.Seek(0, io.SeekStart); err != nil || seekErr != nil {
		return nil, errors.Join(err, seekErr)
	}
	entries, err := f.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}
