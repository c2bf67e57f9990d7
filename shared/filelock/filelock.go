// Package filelock keeps two processes from writing the same files.
package filelock

import "os"

// Try locks a file until it is closed, and reports false if another process has locked it. On a disk without locks,
// such as some network disks of macOS, it always succeeds.
func Try(f *os.File) bool { return try(f) }
