//go:build !windows

package errno

import "syscall"

var (
	refused  = []error{syscall.ECONNREFUSED}
	reset    = []error{syscall.ECONNRESET}
	diskFull = []error{syscall.ENOSPC}
	inUse    []error
)
