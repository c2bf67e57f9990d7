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

	"consort/shared/filestamp"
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

	if filestamp.KindOf(f) != filestamp.Local {
		if err := refreshEntries(f); err != nil {
			return nil, err
		}
	}
	entries, err := f.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

func refreshEntries(dir *os.File) error {
	refreshIn(dir, "")
	names, err := dir.Readdirnames(-1)
	for _, name := range names {
		refreshIn(dir, name)
	}
	_, seekErr := dir.Seek(0, io.SeekStart)
	return errors.Join(err, seekErr)
}
