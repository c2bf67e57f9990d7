//go:build !unix && !windows

package filelock

import "os"

func try(*os.File) bool { return true }
