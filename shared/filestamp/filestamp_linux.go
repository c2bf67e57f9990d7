package filestamp

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// longestWrite is the time that one write call is assumed to take at most. The call changes the stamp when it begins.
const longestWrite = time.Minute

// KindOf returns the kind of the file system on which a file or directory is.
func KindOf(f *os.File) Kind {
	var system unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &system) != nil {
		return Unreliable
	}

	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return Local
	case unix.NFS_SUPER_MAGIC:
		return NFS
	}
	return Unreliable
}

// Of returns the stamp of an open file, past the attribute cache of NFS.
func Of(f *os.File) (Stamp, error) {
	const flags = unix.AT_EMPTY_PATH | unix.AT_STATX_FORCE_SYNC
	var s unix.Statx_t
	if err := unix.Statx(int(f.Fd()), "", flags, unix.STATX_BASIC_STATS, &s); err != nil {
		return Stamp{}, &fs.PathError{Op: "statx", Path: f.Name(), Err: err}
	}
	return Stamp{
		Device: unix.Mkdev(s.Dev_major, s.Dev_minor), Inode: s.Ino, Size: int64(s.Size),
		Modified: Nanoseconds(s.Mtime), Changed: Nanoseconds(s.Ctime),
	}, nil
}

// Nanoseconds converts a time of statx.
func Nanoseconds(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }

// OfInfo returns the stamp in the result of a Stat, to compare it with a stamp from Settled.
func OfInfo(info fs.FileInfo) Stamp {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Stamp{}
	}
	return Stamp{Device: s.Dev, Inode: s.Ino, Size: s.Size, Modified: s.Mtim.Nano(), Changed: s.Ctim.Nano()}
}

// Settled returns the stamp of a local file if every later change of the content is certain to change the stamp. What
// the caller reads afterwards is therefore valid for as long as the file has this stamp. The file must be open for
// reading only.
func Settled(f *os.File) (_ Stamp, ok bool) {
	now := time.Now()
	stamp, err := Of(f)
	age := now.Sub(time.Unix(0, stamp.Changed))
	if err != nil || age < stamp.Resolution() || KindOf(f) != Local {
		return Stamp{}, false
	}

	err = CheckNoWriter(f)
	if errors.Is(err, fs.ErrPermission) && age > longestWrite {
		err = protectPages(f)
	}
	return stamp, err == nil
}

// CheckNoWriter fails if any process has a local file open or mapped for writing. Only the file's owner may ask, and
// the file must be open for reading only.
func CheckNoWriter(f *os.File) error {
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK); err != nil {
		return err
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err
}

// protectPages writes the modified pages of a file to disk. The next write through a memory map then changes the stamp.
func protectPages(f *os.File) error {
	return unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
}
