// Package jobfile reads and writes files in the folder of an attempt. A code may have replaced any file there with a
// link, a pipe or a folder. The agent has more rights than the code, so it must not follow a link out of the attempt's
// folder. It must not wait for a pipe either.
//
// Without a sandbox, a code can also replace the folders of other attempts, at any time. So the agent opens none that
// is a link, and creates and removes them from the work folder, which contains them.
package jobfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrIrregular means that the code replaced a file or folder with something else, or made it unreadable.
var ErrIrregular = errors.New("the code replaced it or made it unreadable")

// Open opens the regular file path, which is in an attempt's folder or below. It follows no link out of folder, and
// path itself must not be a link.
func Open(folder, path string) (*os.File, fs.FileInfo, error) { return openFile(folder, path, fresh) }

// OpenCached is Open without the requests that show what other machines have changed. It is for a file that the agent
// has written itself, or that was complete when its directory was last refreshed.
func OpenCached(folder, path string) (*os.File, fs.FileInfo, error) {
	return openFile(folder, path, cached)
}

func openFile(folder, path string, age freshness) (*os.File, fs.FileInfo, error) {
	defer takeTurn()()
	var f *os.File
	err := inParent(folder, path, age, func(d dir, name string) (err error) {
		f, err = d.openRegular(name)
		return err
	})
	if err != nil {
		return nil, nil, classify(path, err)
	}

	if age == fresh {
		refreshIn(f, "")
	}
	return checkRegular(f) // it may have been replaced meanwhile
}

// OpenIn opens the regular file name in root, as Open does.
func OpenIn(root *os.Root, name string) (*os.File, fs.FileInfo, error) {
	path := filepath.Join(root.Name(), name)
	info, err := root.Lstat(name)
	if err != nil {
		return nil, nil, classify(path, err)
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s: %w", path, ErrIrregular)
	}
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, classify(path, err)
	}
	refreshIn(f, "")
	return checkRegular(f) // it may have been replaced meanwhile
}

// checkRegular returns a file if it is a regular one, and closes it otherwise.
func checkRegular(f *os.File) (*os.File, fs.FileInfo, error) {
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s: %w", f.Name(), ErrIrregular)
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// OpenFolder opens the folder path, which is an attempt's folder or below, and everything in it. It follows no link out
// of folder.
func OpenFolder(folder, path string) (*os.Root, error) {
	root, name, err := open(folder, path)
	if err != nil {
		return nil, classify(path, err)
	}
	defer root.Close()

	dir, err := root.OpenRoot(name + onlyFolder)
	if err != nil {
		return nil, classify(path, err)
	}
	return dir, nil
}

// newFile are the flags for a file that must not exist, not even as a link.
const newFile = os.O_WRONLY | os.O_CREATE | os.O_EXCL

// Create creates the file path, which is in an attempt's folder or below, and the folders that it needs. The file must
// not exist.
func Create(folder, path string, mode fs.FileMode) (f *os.File, err error) {
	create := func(d dir, name string) (err error) {
		f, err = d.open(name, newFile, mode)
		return err
	}
	err = inParent(folder, path, cached, create)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}

	parent, err := CreateFolder(folder, filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	return parent.OpenFile(filepath.Base(path), newFile, mode)
}

// Link creates path as a symbolic link to target, as Create creates a file.
func Link(folder, path, target string) error {
	root, name, err := open(folder, path)
	if err != nil {
		return err
	}
	defer root.Close()

	if err := root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return root.Symlink(target, name)
}

// CreateFolder creates and opens the folder path, which is below an attempt's folder.
func CreateFolder(folder, path string) (*os.Root, error) {
	root, name, err := open(folder, path)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	if err := root.MkdirAll(name, 0o700); err != nil {
		return nil, err
	}
	return root.OpenRoot(name + onlyFolder)
}

// Write writes the file path, which is in an attempt's folder or below. It replaces whatever is there, atomically.
// Nothing is synced.
func Write(folder, path string, data []byte, mode fs.FileMode) error {
	const temp = ".new"
	return inParent(folder, path, cached, func(d dir, name string) error {
		f, err := d.open(name+temp, newFile, mode)
		if errors.Is(err, fs.ErrExist) {
			if err := Remove(folder, path+temp); err != nil {
				return err
			}
			f, err = d.open(name+temp, newFile, mode)
		}
		if err != nil {
			return err
		}
		_, err = f.Write(data)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}

		err = d.rename(name+temp, name)
		if !errors.Is(err, syscall.EISDIR) && !errors.Is(err, fs.ErrExist) { // NFS reports a folder as the latter
			return err
		}
		if err := Remove(folder, path); err != nil {
			return err
		}
		return d.rename(name+temp, name)
	})
}

// Append adds a text to the regular file path, which is in an attempt's folder or below.
func Append(folder, path, text string) error {
	root, name, err := open(folder, path)
	if err != nil {
		return err
	}
	defer root.Close()

	if info, err := root.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return fmt.Errorf("%s: %w", path, ErrIrregular)
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// onlyFolder is added to the path of a folder that is opened. If a pipe is there, the call then fails instead of
// waiting.
const onlyFolder = "/."

// OpenWork opens the work folder, which contains the folder of an attempt. name is the name of folder there.
func OpenWork(folder string) (work *os.Root, name string, err error) {
	work, err = os.OpenRoot(filepath.Dir(folder) + onlyFolder)
	return work, filepath.Base(folder), err
}

// open opens the folder of an attempt, and returns the name of path there. It fails if the folder is a link. It checks
// this after opening it, because the code of another attempt can replace the folder at any time.
func open(folder, path string) (root *os.Root, name string, err error) {
	if name, err = filepath.Rel(folder, path); err != nil {
		return nil, "", err
	}
	root, err = os.OpenRoot(folder + onlyFolder)
	if err != nil {
		return nil, "", err
	}

	opened, err := root.Stat(".")
	there, lerr := os.Lstat(folder)
	if err = errors.Join(err, lerr); err == nil && !os.SameFile(opened, there) {
		err = &fs.PathError{Op: "open", Path: folder, Err: syscall.ENOTDIR}
	}
	if err != nil {
		root.Close()
		return nil, "", err
	}
	return root, name, nil
}

// classify returns an ErrIrregular for errors that a code can cause.
func classify(path string, err error) error {
	var number syscall.Errno
	if !errors.As(err, &number) { // os.Root has no error number for a path that leads out of it
		return fmt.Errorf("%s: %w: %w", path, ErrIrregular, err)
	}
	switch number {
	case syscall.ELOOP, syscall.ENOTDIR, syscall.ENXIO, syscall.EACCES:
		return fmt.Errorf("%s: %w: %w", path, ErrIrregular, err)
	}
	return err
}
