// Package observe finds out which files a job has read, from access times and from the watcher on its node. DESIGN.md has
// the rules and their reasons.
package observe

import (
	"context"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

// markAge is how much older than its modification time a file's access time becomes. It satisfies both conditions of
// relatime, and is far from the age at which sites purge scratch files.
const markAge = 25 * time.Hour

// File is a file that a job receives. The zero value stands for a directory.
type File struct {
	Path    string `json:"path,omitempty"` // below the root
	SHA256  string `json:"sha256,omitempty"`
	IsNamed bool   `json:"named,omitempty"` // on the command line
	// MayBeCached is whether the job can use the content without opening the file.
	MayBeCached bool `json:"cached,omitempty"`
}

type markedFile struct {
	File
	Before   state `json:"before,omitzero"` // zero: the file could not be marked
	HasSpare bool  `json:"spare,omitempty"` // see addSpareBlock
	// IsUndated means that the access time could not be set. Only the watcher can see a read then.
	IsUndated bool `json:"undated,omitempty"`
}

// Marks is the state of a job's files before its start. It is stored as JSON.
type Marks struct {
	Files  []markedFile `json:"files"`
	Probes probes       `json:"probes"`
	// IsWatched means that the watcher has got the list of these files.
	IsWatched bool `json:"watched,omitempty"`
}

// Mark dates the access times of files back, and creates the probes in a directory below the root. From then on, only
// the job may read or move these files. Failures show in the Report. The caller must release Held.
func Mark(ctx context.Context, root *os.Root, probeDir string, files []File) (*Marks, Held) {
	m := marker{tree: newTree(root)}
	defer m.close()
	m.system = m.fileSystem()

	marks := &Marks{Files: make([]markedFile, len(files))}
	for i, f := range files {
		marks.Files[i].File = f
		if f.Path != "" && ctx.Err() == nil {
			marks.Files[i] = m.mark(f)
		}
	}
	marks.Probes = m.createProbes(probeDir)
	return marks, m.hold(marks.Files)
}

// AcceptChangeTimes is for an agent that has touched the marked files again, before the start of the job.
func (marks *Marks) AcceptChangeTimes(root *os.Root) {
	t := newTree(root)
	defer t.close()

	for i := range marks.Files {
		f := &marks.Files[i]
		if f.Before == (state{}) {
			continue
		}
		if now, err := t.stat(f.Path); err == nil {
			f.Before.Changed = now.Changed
		}
	}
}

type marker struct {
	*tree
	system fileSystem
}

func (m *marker) mark(f File) markedFile {
	marked := markedFile{File: f}
	dir, err := m.enter(path.Dir(f.Path))
	if err != nil {
		return marked
	}
	name := path.Base(f.Path)
	var placed unix.Stat_t
	if unix.Fstatat(dir, name, &placed, unix.AT_SYMLINK_NOFOLLOW) != nil || placed.Mode&unix.S_IFMT != unix.S_IFREG {
		return marked
	}

	if !m.system.isLocal() && withFile(dir, name, unix.O_RDONLY, dropCache) != nil {
		marked.MayBeCached = true
	}
	if m.system.takesSpares() && placed.Size > 0 {
		marked.HasSpare = withFile(dir, name, unix.O_WRONLY, addSpareBlock) == nil
	}

	accessed := unix.NsecToTimespec(placed.Mtim.Nano() - int64(markAge))
	err = unix.UtimesNanoAt(dir, name, []unix.Timespec{accessed, placed.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
	marked.Before, _ = statAt(dir, name) // zero after an error
	marked.IsUndated = err != nil || marked.Before.Accessed >= marked.Before.Modified
	return marked
}

func withFile(dir int, name string, flags int, use func(fd int) error) error {
	fd, err := unix.Openat(dir, name, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return use(fd)
}

// dropCache makes a job on the agent's machine read from the file server, which alone keeps access times.
func dropCache(fd int) error {
	if err := unix.Fdatasync(fd); err != nil {
		return err
	}
	return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED)
}
