package observe

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/jobfile"
)

// probeSize is too large for a file system to keep the content in the inode, where it cannot be cloned.
const probeSize = 4096

// probes are files that show whether access times tell the truth. The wrapper uses them after the job.
type probes struct {
	Read   markedFile `json:"read"`
	Copied markedFile `json:"copied"`
	Unread markedFile `json:"unread"`
}

func (m *marker) createProbes(dir string) probes {
	_ = m.root.Remove(path.Join(dir, batch.ProbedFile)) // usually there is none
	return probes{
		Read:   m.createProbe(path.Join(dir, batch.ReadProbe)),
		Copied: m.createProbe(path.Join(dir, batch.CopyProbe)),
		Unread: m.createProbe(path.Join(dir, batch.UnreadProbe)),
	}
}

func (m *marker) createProbe(p string) markedFile {
	_ = m.root.Remove(p) // of an earlier preparation
	f, err := m.root.OpenFile(p, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return markedFile{}
	}
	_, err = f.Write(bytes.Repeat([]byte("\n"), probeSize))
	if errors.Join(err, f.Close()) != nil {
		return markedFile{}
	}
	return m.mark(File{Path: p})
}

// check returns why an old access time proves nothing, or "". isDisturbed is whether a new one proves nothing either.
func (p probes) check(t *tree) (problem string, isDisturbed bool) {
	isAccessed := map[markedFile]bool{}
	for _, probe := range []markedFile{p.Read, p.Copied, p.Unread} {
		if probe.Before == (state{}) || probe.IsUndated {
			return "the site cannot set access times", true
		}
		after, err := t.stat(probe.Path)
		if err != nil {
			return "the files with which the site tests access times were deleted", true
		}
		isAccessed[probe] = after.Accessed != probe.Before.Accessed
	}

	dir := path.Dir(p.Read.Path)
	_, err := t.stat(path.Join(dir, batch.ProbedFile))
	switch {
	case isAccessed[p.Unread]:
		return "another program at the site, such as a backup, has read the job's files", true
	case err != nil:
		return "the job ended before the site could test access times", false
	case !t.fileSystem().provesUnread(), !t.reportedFileSystem(path.Join(dir, batch.ProbedType)).provesUnread():
		return "the file system is neither local nor NFS, so its access times may miss reads", false
	case !isAccessed[p.Read]:
		return "the file system does not record access times", false
	case !isAccessed[p.Copied]:
		return "the file system copies files without recording an access (reflinks)", false
	}
	return "", false
}

// fileSystem is a type in statfs(2). It is zero if the type is not known.
type fileSystem uint32

const (
	zfsMagic    = 0x2fc12fc1
	lustreMagic = 0x0bd00bd0
	gpfsMagic   = 0x47504653
)

// isLocal reports whether reads from the page cache change access times too.
func (fs fileSystem) isLocal() bool {
	switch fs {
	case unix.EXT4_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC,
		unix.BCACHEFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, zfsMagic:
		return true
	}
	return false
}

// takesSpares reports whether addSpareBlock works.
func (fs fileSystem) takesSpares() bool { return fs == unix.EXT4_SUPER_MAGIC || fs == unix.TMPFS_MAGIC }

// allowsFollowing reports whether the watcher can keep files open without an effect on the job. NFS and many FUSE file
// systems rename an open file instead of removing it.
func (fs fileSystem) allowsFollowing() bool {
	return fs.isLocal() || fs == lustreMagic || fs == gpfsMagic || fs == unix.CEPH_SUPER_MAGIC
}

// provesUnread reports whether the probes speak for all files. Others, such as Lustre, can answer from a cache that
// each file has of its own.
func (fs fileSystem) provesUnread() bool { return fs.isLocal() || fs == unix.NFS_SUPER_MAGIC }

// fileSystem returns the type that the root has on the agent's machine.
func (t *tree) fileSystem() fileSystem {
	var system unix.Statfs_t
	dir, err := t.enter(".")
	if err != nil || unix.Fstatfs(dir, &system) != nil {
		return 0
	}
	return fileSystem(system.Type)
}

// reportedFileSystem reads the type that the wrapper has written to a file.
func (t *tree) reportedFileSystem(path string) fileSystem {
	f, _, err := jobfile.OpenIn(t.root, path)
	if err != nil {
		return 0
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 32)) // a part is no known type
	number, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 16, 64)
	return fileSystem(number)
}
