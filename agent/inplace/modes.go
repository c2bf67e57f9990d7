package inplace

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Modes gives outputs the modes that they would have if the job had written them in their Folder. With nil, the agent's
// umask applies. Errors are ignored, because not all file systems have modes.
type Modes struct {
	Umask fs.FileMode // of the owner's login
	// IsOfJob reports whether the job has made a file or directory, and has started with Umask.
	IsOfJob func(original string) bool
}

// apply sets the mode of a new file or directory. original is its counterpart in the job's folder, or "".
func (m *Modes) apply(path, original string) {
	info, err := os.Lstat(path)
	if m == nil || err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return
	}

	mode := 0o666 &^ m.Umask
	if info.Mode()&0o100 != 0 {
		mode = 0o777 &^ m.Umask
	}
	if own, err := os.Stat(original); err == nil && own.Mode().Perm() != mode && m.IsOfJob(original) {
		mode = own.Mode().Perm()
	} else if hasDefaultACL(filepath.Dir(path)) { // it replaces the umask
		return
	}

	if info.IsDir() {
		mode |= 0o700 | info.Mode()&fs.ModeSetgid
	}
	_ = os.Chmod(path, mode)
}

func hasDefaultACL(dir string) bool {
	size, err := unix.Getxattr(dir, "system.posix_acl_default", nil)
	return err == nil && size > 0
}

// newDirs has directories that are about to be made, each with its counterpart in the job's folder or "".
type newDirs map[string]string

// add adds a directory and its parents, as far as they are missing.
func (n newDirs) add(dir, original string) {
	for n[dir] == "" {
		if _, err := os.Lstat(dir); !os.IsNotExist(err) {
			return
		}
		if filepath.Base(original) != filepath.Base(dir) {
			original = ""
		}
		n[dir] = original
		dir = filepath.Dir(dir)
		original = filepath.Dir(original)
	}
}

func (n newDirs) apply(m *Modes) {
	for dir, original := range n {
		m.apply(dir, original)
	}
}
