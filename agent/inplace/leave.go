package inplace

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"

	"consort/shared/atomicfile"
	"consort/shared/definition"
)

// rowMark is a file in the folder of a row, with the id of the job whose outputs are there.
const rowMark = definition.ReservedDir + "-job"

// Folder is where a job leaves its outputs.
type Folder struct {
	Dir, Job string
	IsRow    bool // it belongs to this job alone
}

// Check makes the folder, and fails if the job could not leave anything there.
func (f Folder) Check() error {
	if err := cmp.Or(os.MkdirAll(f.Dir, 0o777), unix.Access(f.Dir, unix.W_OK)); err != nil {
		return err
	}
	content, err := os.ReadDir(f.Dir)
	if f.IsRow && len(content) > 0 && f.markedJob() == "" {
		return errors.New("it exists, and has no results of a row")
	}
	return err
}

func (f Folder) markedJob() string {
	job, _ := os.ReadFile(filepath.Join(f.Dir, rowMark))
	return regexp.MustCompile(`^\w*`).FindString(string(job))
}

// Begin moves the files of a row's earlier job away, which would pass for results of this one. It returns where to.
func (f Folder) Begin() (moved string, _ error) {
	if err := f.Check(); err != nil || !f.IsRow {
		return "", err
	}
	if earlier := f.markedJob(); earlier != "" && earlier != f.Job {
		moved = filepath.Join(filepath.Dir(f.Dir), definition.ReservedDir+"-replaced", earlier)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(moved), 0o777), os.Rename(f.Dir, moved), f.Check()); err != nil {
			return "", err
		}
	}
	return moved, atomicfile.Write(filepath.Join(f.Dir, rowMark), []byte(f.Job+"\n"), 0o644)
}

// Put makes a file appear in one step. The original stays, so that a restart of the agent can repeat all.
func (f Folder) Put(from *os.File, original, name string) error {
	to := filepath.Join(f.Dir, name)
	part := filepath.Join(filepath.Dir(to), definition.ReservedDir+"-"+f.Job+".part")
	if err := cmp.Or(os.MkdirAll(filepath.Dir(to), 0o777), os.RemoveAll(part)); err != nil {
		return err
	}
	defer os.Remove(part)
	if !mayLink(original, filepath.Dir(to)) || os.Link(original, part) != nil {
		if err := copyTo(part, from); err != nil {
			return err
		}
	}
	return cmp.Or(os.Rename(part, to), atomicfile.SyncDir(filepath.Dir(to)))
}

// mayLink reports whether a file has the group that it would get in a folder, and is not private to its job.
func mayLink(file, dir string) bool {
	var a, b unix.Stat_t
	return unix.Lstat(file, &a) == nil && unix.Stat(dir, &b) == nil && a.Gid == b.Gid && a.Mode&0o040 != 0
}

func copyTo(path string, from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666|info.Mode()&0o111)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return cmp.Or(err, to.Sync(), to.Close())
}
