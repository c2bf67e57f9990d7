//go:build !linux && !darwin && !windows

package filestamp

func birthOf(string) (inode uint64, born int64) { return 0, 0 }
