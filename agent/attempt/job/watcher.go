package job

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"

	"consort/agent/batch"
	"consort/agent/jobfile"
	_ "consort/agent/readwatch" // makes this program a watcher
)

// watcherFolder is in the work folder, next to the attempts' directories. So compute nodes see it, and containers do not.
const watcherFolder = "watcher"

const ownProgram = "/proc/self/exe" // also after an upgrade has replaced the file

// watcherCopy is the site's copy of this program. A job without a sandbox can change it, so only jobs may execute it.
type watcherCopy struct {
	mu      sync.Mutex
	checked os.FileInfo // nil until the copy is known to be right
}

// WatchReads makes the job's wrapper start the watcher, if the job has one node. A failure costs only that.
func (j *Job) WatchReads() {
	j.WatcherDir = ""
	if j.Lease.Resources.Nodes > 1 {
		return
	}
	dir := filepath.Join(j.WorkFolder, watcherFolder)
	if err := j.watcher.renew(dir); err != nil {
		j.Logger.Warn("cannot copy the watcher to the work directory, so only access times show the job's reads", "error", err)
		return
	}
	j.WatcherDir = dir
}

// renew checks the copy before each job, because centres purge old files.
func (c *watcherCopy) renew(dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	program := filepath.Join(dir, batch.WatcherFile)
	now, err := os.Lstat(program)
	isExecutable := err == nil && now.Mode()&0o100 != 0
	if isExecutable && c.checked != nil && now.Size() == c.checked.Size() && now.ModTime().Equal(c.checked.ModTime()) {
		return nil
	}

	c.checked = nil
	if !isExecutable || !isOwnProgram(dir, program) {
		if err := copyOwnProgram(dir, program); err != nil {
			return errors.Join(err, jobfile.RemoveAll(dir, dir))
		}
	}
	c.checked, err = os.Lstat(program)
	return err
}

func isOwnProgram(dir, program string) bool {
	copied, info, err := jobfile.Open(dir, program)
	if err != nil {
		return false
	}
	defer copied.Close()
	own, err := os.Open(ownProgram)
	if err != nil {
		return false
	}
	defer own.Close()

	ownSum := sha256.New()
	copiedSum := sha256.New()
	size, ownErr := io.Copy(ownSum, own)
	_, err = io.CopyN(copiedSum, copied, size)
	return ownErr == nil && err == nil && info.Size() == size && bytes.Equal(ownSum.Sum(nil), copiedSum.Sum(nil))
}

// copyOwnProgram needs no sync: after a power cut, a new agent compares the copy.
func copyOwnProgram(dir, program string) error {
	work, name, err := jobfile.OpenWork(dir)
	if err != nil {
		return err
	}
	defer work.Close()
	if info, err := work.Lstat(name); err == nil && !info.IsDir() {
		_ = work.Remove(name) // otherwise the next step fails
	}
	if err := work.MkdirAll(name, 0o700); err != nil {
		return err
	}

	own, err := os.Open(ownProgram)
	if err != nil {
		return err
	}
	defer own.Close()

	next := program + ".new" // running watchers keep the old file
	_ = jobfile.RemoveAll(dir, next)
	copied, err := jobfile.Create(dir, next, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, own)
	if err := errors.Join(err, copied.Close()); err != nil {
		return err
	}
	return work.Rename(filepath.Join(name, filepath.Base(next)), filepath.Join(name, filepath.Base(program)))
}
