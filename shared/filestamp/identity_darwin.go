package filestamp

import "syscall"

func birthOf(path string) (inode uint64, born int64) {
	var s syscall.Stat_t
	if syscall.Stat(path, &s) != nil {
		return 0, 0
	}
	return s.Ino, s.Birthtimespec.Nano()
}
