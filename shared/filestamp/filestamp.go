// Package filestamp decides whether a file's metadata proves that its content is unchanged, so that the file need not
// be hashed again. DESIGN.md has the rules and their reasons.
package filestamp

import (
	"io/fs"
	"os"
	"strconv"
	"time"
)

// Stamp is the metadata that changes with the content of a file. Times are in nanoseconds. A program can restore Size
// and Modified, but not Changed.
type Stamp struct {
	Device, Inode     uint64
	Size              int64
	Modified, Changed int64
}

// Resolution returns for how long after a change a second change can leave the stamp as it is.
func (s Stamp) Resolution() time.Duration {
	if s.Changed%int64(time.Second) == 0 {
		return 2 * time.Second
	}
	return 25 * time.Millisecond // kernels take the time from a clock that ticks every 1 to 16 ms
}

// Kind says what the stamps of a file system prove.
type Kind int

// The kinds of file systems.
const (
	Unreliable Kind = iota // a write may leave the stamp as it is
	Local                  // each write changes the stamp, by the clock of this machine
	NFS                    // a write changes the stamp when it reaches the server, by the clock of the server
)

// Identity returns the inode and the birth time of a directory. A rename keeps them, and no copy can have them. It returns
// "" if there is no birth time, because file systems use an inode again.
func Identity(path string) string {
	inode, born := birthOf(path)
	if born <= 0 {
		return ""
	}
	return strconv.FormatUint(inode, 36) + "." + strconv.FormatInt(born, 36)
}

// IsSameVersion compares two results of Stat. It notices a write during one command, and proves nothing beyond that.
func IsSameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
