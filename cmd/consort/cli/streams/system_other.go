//go:build !linux && !darwin

package streams

import (
	"io/fs"
	"os"
)

// PowerShell has no "<", and its ">" is a pipe. So no stream counts as a file here.

func nameOf(*os.File) string { return "" }

func isAppending(*os.File) bool { return true }

func waitsOnPipe(*os.File, fs.FileInfo) Waiting { return Unknown }
