//go:build !linux

package filestamp

import (
	"io/fs"
	"os"
)

// OfInfo returns the zero stamp.
func OfInfo(fs.FileInfo) Stamp { return Stamp{} }

// Settled reports false, because macOS and Windows do not promise new times after a write through a memory map.
func Settled(*os.File) (_ Stamp, ok bool) { return Stamp{}, false }
