package filestamp

import (
	"os"
	"syscall"
)

func birthOf(path string) (inode uint64, born int64) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0
	}
	defer f.Close()

	var s syscall.ByHandleFileInformation
	if syscall.GetFileInformationByHandle(syscall.Handle(f.Fd()), &s) != nil {
		return 0, 0
	}
	return uint64(s.FileIndexHigh)<<32 | uint64(s.FileIndexLow), s.CreationTime.Nanoseconds()
}
