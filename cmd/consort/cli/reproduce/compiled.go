package reproduce

import (
	"bytes"
	"io"

	"consort/cmd/consort/cli/hashindex"
)

// IsCompiled reports whether a file is a program, a library or an object file.
func IsCompiled(f io.ReaderAt) bool {
	start := make([]byte, 64)
	n, _ := f.ReadAt(start, 0) // a file that cannot be read is none
	platform := hashindex.PlatformOf(start[:n])
	return platform != "" && platform != "Windows" || bytes.HasPrefix(start, []byte("!<arch>\n"))
}
