package jobfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// dir is a descriptor of an attempt's folder, or of a directory below it. Its methods take single names, and follow
// no link.
//
// os.Root opens every directory of a path again for each call, and on NFS each opening is a request to the file
// server. A dir is reached once, with O_PATH, which needs no request.
type dir struct {
	fd   int
	path string
}

const pathOnly = unix.O_PATH | unix.O_DIRECTORY

// openDir opens the directory path, which is an attempt's folder or below. It follows no link out of folder.
func openDir(folder, path string, age freshness) (dir, error) {
	name, err := filepath.Rel(folder, path)
	if err != nil || !filepath.IsLocal(name) {
		return dir{}, fmt.Errorf("%s is outside %s", path, folder)
	}

	d, err := dir{fd: unix.AT_FDCWD}.enter(filepath.Clean(folder))
	if err != nil {
		return dir{}, err
	}
	for part := range strings.SplitSeq(name, "/") {
		next, err := d.enter(part)
		d.close()
		if errors.Is(err, unix.ENOTDIR) {
			return resolveDir(folder, path)
		}
		if err != nil {
			return dir{}, err
		}

		d = next
		if age == fresh && refreshAt(d.fd, "") != nil { // another machine has replaced it, or Linux is older than 4.11
			d.close()
			return resolveDir(folder, path)
		}
	}
	return d, nil
}

// resolveDir lets os.Root resolve a path, which may have links that stay in folder. Opening the directories
// also refreshes them.
func resolveDir(folder, path string) (dir, error) {
	root, name, err := open(folder, path)
	if err != nil {
		return dir{}, err
	}
	defer root.Close()

	f, err := root.Open(name + onlyFolder)
	if err != nil {
		return dir{}, err
	}
	defer f.Close()
	return dir{int(f.Fd()), path}.enter(".")
}

// inParent calls use with the directory that contains path, and with the last name of path.
func inParent(folder, path string, age freshness, use func(d dir, name string) error) error {
	path = filepath.Clean(path)
	d, err := openDir(folder, filepath.Dir(path), age)
	if err != nil {
		return err
	}
	err = use(d, filepath.Base(path))
	d.close()

	if age == cached && errors.Is(err, unix.ESTALE) {
		return inParent(folder, path, fresh, use)
	}
	return err
}

func (d dir) close() { _ = unix.Close(d.fd) } // nothing is written through it

// call makes a system call about a name, again if a signal interrupts it.
func (d dir) call(op, name string, call func() error) error {
	err := call()
	for errors.Is(err, unix.EINTR) {
		err = call()
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: filepath.Join(d.path, name), Err: err}
	}
	return nil
}

func (d dir) openAt(name string, flags int, mode fs.FileMode) (fd int, err error) {
	err = d.call("open", name, func() (err error) {
		fd, err = unix.Openat(d.fd, name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, uint32(mode.Perm()))
		return err
	})
	return fd, err
}

func (d dir) enter(name string) (dir, error) {
	fd, err := d.openAt(name, pathOnly, 0)
	return dir{fd, filepath.Join(d.path, name)}, err
}

func (d dir) open(name string, flags int, mode fs.FileMode) (*os.File, error) {
	fd, err := d.openAt(name, flags, mode)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), filepath.Join(d.path, name)), nil
}

// openRegular opens a file for reading. It looks at the type first, because opening a device can have effects.
func (d dir) openRegular(name string) (*os.File, error) {
	var info unix.Stat_t
	err := d.call("stat", name, func() error { return unix.Fstatat(d.fd, name, &info, unix.AT_SYMLINK_NOFOLLOW) })
	if err != nil {
		return nil, err
	}
	if info.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errors.New("not a regular file")
	}
	return d.open(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// openNames opens the directory for a listing. Unlike opening "." in the descriptor, opening the path needs no request.
// But a code may have replaced the path meanwhile.
func (d dir) openNames() (*os.File, error) {
	f, err := os.Open(d.path + onlyFolder)
	if err != nil {
		return nil, err
	}

	var want, got unix.Stat_t
	err = errors.Join(unix.Fstat(d.fd, &want), unix.Fstat(int(f.Fd()), &got))
	if err == nil && (got.Dev != want.Dev || got.Ino != want.Ino) {
		err = fmt.Errorf("%s: %w", d.path, ErrIrregular)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (d dir) rename(from, to string) error {
	return d.call("rename", from, func() error { return unix.Renameat(d.fd, from, d.fd, to) })
}

// List returns at most a number of names in the directory path, which is an attempt's folder or below. They are as on
// the file server.
func List(folder, path string, most int) ([]string, error) { return list(folder, path, most, fresh) }

// ListCached is List for a directory that the caller has just refreshed.
func ListCached(folder, path string, most int) ([]string, error) {
	return list(folder, path, most, cached)
}

func list(folder, path string, most int, age freshness) ([]string, error) {
	d, err := openDir(folder, path, age)
	if err != nil {
		return nil, err
	}
	defer d.close()

	f, err := d.openNames()
	if err != nil {
		return nil, err
	}
	defer f.Close()

	names, err := f.Readdirnames(most)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return names, err
}
