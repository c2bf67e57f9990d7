//go:build !linux

package content

import "os"

// StartWriteback does nothing where the system has no such hint.
func StartWriteback(*os.File, int64, int64) {}
