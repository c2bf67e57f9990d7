package filestamp

import "golang.org/x/sys/unix"

func birthOf(path string) (inode uint64, born int64) {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s) != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0, 0
	}
	return s.Ino, Nanoseconds(s.Btime)
}
