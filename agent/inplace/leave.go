package inplace

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"consort/shared/atomicfile"
	"consort/shared/definition"
)

const replaced = definition.ReservedDir + "-replaced"

// Folder is where a job leaves its outputs.
type Folder struct {
	Dir, Job string
	Sweep    string // of a row, whose folder belongs to its job alone
	Replaced string // the folder to which Begin or Put have moved earlier files, or ""
}

// Check makes the folder, and fails if the job could not leave anything there.
func (f *Folder) Check() error {
	if err := cmp.Or(os.MkdirAll(f.Dir, 0o777), unix.Access(f.Dir, unix.W_OK)); err != nil {
		return err
	}
	content, err := os.ReadDir(f.Dir)
	if f.Sweep != "" && len(content) > 0 && f.markedJob() == "" {
		return errors.New("it exists, and has no results of this sweep; choose another folder with -d")
	}
	return err
}

func (f *Folder) markedJob() string {
	text, _ := os.ReadFile(filepath.Join(f.Dir, definition.RowMark))
	if job, isOwn := strings.CutSuffix(string(text), " "+f.Sweep+"\n"); isOwn && filepath.IsLocal(job) {
		return job
	}
	return ""
}

// Begin moves the files of a row's earlier job away, which would pass for results of this one.
func (f *Folder) Begin() error {
	if err := f.Check(); err != nil || f.Sweep == "" {
		return err
	}
	if earlier := f.markedJob(); earlier != "" && earlier != f.Job {
		f.Replaced = filepath.Join(filepath.Dir(f.Dir), replaced)
		if err := cmp.Or(move(f.Dir, filepath.Join(f.Replaced, earlier)), f.Check()); err != nil {
			return err
		}
	}
	return atomicfile.Write(filepath.Join(f.Dir, definition.RowMark), []byte(f.Job+" "+f.Sweep+"\n"), 0o644)
}

func move(from, to string) error {
	return cmp.Or(os.MkdirAll(filepath.Dir(to), 0o777), os.Rename(from, to))
}

// keepEarlier moves away a file that an output is about to replace.
func (f *Folder) keepEarlier(name string) error {
	if info, _ := os.Lstat(filepath.Join(f.Dir, name)); info == nil || info.IsDir() || f.Sweep != "" {
		return nil
	}
	f.Replaced = filepath.Join(f.Dir, replaced, f.Job)
	if _, err := os.Lstat(filepath.Join(f.Replaced, name)); err == nil { // before a restart of the agent
		return nil
	}
	return move(filepath.Join(f.Dir, name), filepath.Join(f.Replaced, name))
}

// Put makes a file appear in one step. The original stays, so that a restart of the agent can repeat all.
func (f *Folder) Put(from *os.File, original, name string) error {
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
	if err := f.keepEarlier(name); err != nil {
		return err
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
