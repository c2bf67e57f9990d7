// Package shellenv stores the environments that "consort sbatch" leaves for the agent of the same account, so that they
// never pass through the server. Package login makes and reads their content.
//
// The signed definition names its file by the one-time number and an id; see definition.InPlace. So a coordinator
// can neither choose another file nor do without it, and learns nothing about the content.
package shellenv

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/atomicfile"
	"consort/shared/filelist"
)

// Life is how long the files of a number stay without any use. Nobody learns of a sweep that will not be retried, and
// no later command may come to read a Note.
const Life = 90 * 24 * time.Hour

const (
	offerFile = "store" // has the id of the agent's store of one-time numbers
	rowsFile  = "rows"  // in the directory of a sweep's number: how many rows it has
)

// Dir has one directory for each one-time number. A sweep has a file there for each command that has started rows.
type Dir string

// In returns the Dir in an agent's state directory.
func In(state string) Dir { return Dir(filepath.Join(state, "shells")) }

// nameOf is safe for any text, because the client takes the number of a stored sweep from the server.
func nameOf(id string) string { return filelist.Hash([]byte(id))[:32] }

func (d Dir) path(names ...string) string { return filepath.Join(string(d), filepath.Join(names...)) }

// Offer tells clients that the agent with a store of one-time numbers reads this directory.
func (d Dir) Offer(store string) error {
	if d.IsOffered(store) {
		return nil
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	if err := os.Chmod(string(d), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(d.path(offerFile), []byte(store), 0o600)
}

// IsOffered reports whether the agent with that store reads this directory, and only this account can use it.
func (d Dir) IsOffered(store string) bool {
	offered, err := os.ReadFile(d.path(offerFile))
	if err != nil || string(offered) != store {
		return false
	}
	info, err := os.Stat(string(d))
	if err != nil {
		return false
	}

	isOwn := int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
	return isOwn && info.Mode().Perm() == 0o700 && unix.Access(string(d), unix.W_OK) == nil
}

// Write stores an environment, unless the id has one. rows is the size of the sweep, or 0 for a single job. undo removes
// what the call has created.
func (d Dir) Write(number, id string, rows int, content []byte) (undo func(), _ error) {
	dir := d.path(nameOf(number))
	file := filepath.Join(dir, nameOf(id))
	created := ""
	if _, err := os.Stat(dir); err != nil {
		created = dir
	} else if _, err := os.Stat(file); err != nil {
		created = file
	}
	undo = func() { _ = os.RemoveAll(created) } // otherwise Prune does it

	err := os.MkdirAll(dir, 0o700)
	if known, _ := d.rows(number); err == nil && rows > known {
		err = atomicfile.Write(filepath.Join(dir, rowsFile), []byte(strconv.Itoa(rows)), 0o600)
	}
	if err == nil && created != "" {
		err = atomicfile.Write(file, content, 0o600)
	}
	if err == nil {
		err = atomicfile.SyncDir(string(d))
	}
	if err != nil {
		undo()
		return nil, err
	}
	return undo, nil
}

func (d Dir) rows(number string) (int, error) {
	text, err := os.ReadFile(d.path(nameOf(number), rowsFile))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(text))
}

// Read returns an environment. That counts as a use.
func (d Dir) Read(number, id string) ([]byte, error) {
	dir := d.path(nameOf(number))
	refresh(string(d))
	refresh(dir)
	content, err := os.ReadFile(filepath.Join(dir, nameOf(id)))
	if err != nil {
		return nil, err
	}

	if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > time.Hour {
		_ = os.Chtimes(dir, time.Time{}, time.Now()) // this job has its environment anyway
	}
	return content, nil
}

// refresh makes NFS see what another login node has written to a directory.
func refresh(dir string) {
	if f, err := os.Open(dir); err == nil {
		f.Close()
	}
}

// Release is called at the end of a job. It removes the files of a single job, and those of a sweep if all its rows are
// among the completed ones.
func (d Dir) Release(number string, completed int) error {
	refresh(d.path(nameOf(number)))
	rows, err := d.rows(number)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if completed < rows {
		return nil
	}
	return d.Remove(number)
}

// Remove removes all files of a number.
func (d Dir) Remove(number string) error { return os.RemoveAll(d.path(nameOf(number))) }

// Prune removes the files that have not been used for Life.
func (d Dir) Prune(now time.Time) error {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		info, statErr := e.Info()
		if statErr == nil && e.IsDir() && now.Sub(info.ModTime()) > Life {
			err = errors.Join(err, os.RemoveAll(d.path(e.Name())))
		}
	}
	return err
}
