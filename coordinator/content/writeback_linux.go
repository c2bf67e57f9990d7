package content

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartWriteback asks the system to write n bytes at off to the disk now, so that the next sync takes less time.
// It is only a hint; the sync reports errors.
func StartWriteback(f *os.File, off, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
}
