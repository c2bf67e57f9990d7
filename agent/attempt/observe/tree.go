package observe

import (
	"encoding/hex"
	"fmt"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"consort/shared/filestamp"
)

// state is what the file system says about a file. Times are in nanoseconds.
type state struct {
	Inode    uint64 `json:"inode"`
	Birth    string `json:"birth,omitempty"` // tells files apart that have had the same inode number
	Size     int64  `json:"size"`
	Accessed int64  `json:"atime"`
	Modified int64  `json:"mtime"`
	Changed  int64  `json:"ctime"`

	isRegular bool
	links     uint64
}

// tree reaches the files below a root, past the attribute cache of a network file system. It follows no link out of the
// root. The last directory stays open, because paths come in sorted order.
type tree struct {
	root      *os.Root
	refreshed map[string]bool
	dirPath   string
	dir       *os.File
}

func newTree(root *os.Root) *tree { return &tree{root: root, refreshed: map[string]bool{}} }

func (t *tree) close() {
	if t.dir != nil {
		t.dir.Close()
	}
}

// enter returns a descriptor of a directory, which is valid until the next call.
func (t *tree) enter(dir string) (int, error) {
	if dir == t.dirPath {
		return int(t.dir.Fd()), nil
	}
	if parent := path.Dir(dir); parent != dir && !t.refreshed[parent] { // the job may have renamed dir
		if _, err := t.enter(parent); err != nil {
			return 0, err
		}
	}

	opened, err := t.root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return 0, err
	}
	t.close()
	t.dir = opened
	t.dirPath = dir

	fd := int(opened.Fd())
	if !t.refreshed[dir] {
		_, err = statAt(fd, ".")
		t.refreshed[dir] = true
	}
	return fd, err
}

func (t *tree) stat(p string) (state, error) {
	dir, err := t.enter(path.Dir(p))
	if err != nil {
		return state{}, err
	}
	return statAt(dir, path.Base(p))
}

// statAt describes the descriptor itself if name is empty.
func statAt(dir int, name string) (state, error) {
	const flags = unix.AT_STATX_FORCE_SYNC | unix.AT_SYMLINK_NOFOLLOW | unix.AT_EMPTY_PATH

	var s unix.Statx_t
	err := unix.Statx(dir, name, flags, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &s)
	if err != nil {
		return state{}, os.NewSyscallError("statx", err)
	}

	found := state{
		Inode: s.Ino, Size: int64(s.Size), Accessed: filestamp.Nanoseconds(s.Atime),
		Modified: filestamp.Nanoseconds(s.Mtime), Changed: filestamp.Nanoseconds(s.Ctime),
		isRegular: s.Mode&unix.S_IFMT == unix.S_IFREG, links: uint64(s.Nlink),
	}
	if handle, _, err := unix.NameToHandleAt(dir, name, 0); err == nil { // it has the generation of the inode
		found.Birth = hex.EncodeToString(handle.Bytes())
	} else if s.Mask&unix.STATX_BTIME != 0 {
		found.Birth = fmt.Sprint(filestamp.Nanoseconds(s.Btime))
	}
	return found, nil
}
