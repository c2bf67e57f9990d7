// Package streams finds out what a shell has connected to the standard input and output of this program. It never moves
// the offset of an input, because a loop around the command may be reading from the same descriptor.
package streams

import (
	"io"
	"io/fs"
	"os"
)

// Input returns the absolute path of a regular file that nobody has begun to read, or "".
func Input(stream any) string {
	f, info := open(stream)
	if !isAtStart(f, info) {
		return ""
	}
	return pathOf(f, info)
}

// Waiting says whether a stream has data that are meant for this command.
type Waiting int

// The answers.
const (
	Nothing   Waiting = iota // for example the idle pipe that a workflow tool leaves open, or a file that a loop reads
	Inherited                // a pipe that the caller has too: data for a wrapper script, or the list of a "while read" loop
	Unknown                  // a pipe on a system that cannot tell these cases apart
	Data
)

// WaitsOn examines a standard input.
func WaitsOn(stream any) Waiting {
	f, info := open(stream)
	switch {
	case info != nil && info.Mode().Type() == fs.ModeNamedPipe:
		return waitsOnPipe(f, info)
	case isAtStart(f, info) && info.Size() > 0:
		return Data
	}
	return Nothing
}

// Continued returns the absolute path of a regular file that already has content and was not opened with ">>", or "".
func Continued(stream any) string {
	f, info := open(stream)
	if info == nil || !info.Mode().IsRegular() || info.Size() == 0 || isAppending(f) {
		return ""
	}
	return pathOf(f, info)
}

// IsAppended reports whether a stream was opened with ">>".
func IsAppended(stream any) bool {
	f, info := open(stream)
	return info != nil && info.Mode().IsRegular() && isAppending(f)
}

// Stat returns nil for a stream that is no open file.
func Stat(stream any) fs.FileInfo {
	_, info := open(stream)
	return info
}

func open(stream any) (*os.File, fs.FileInfo) {
	f, _ := stream.(*os.File)
	info, _ := f.Stat() // nil for other streams
	return f, info
}

func isAtStart(f *os.File, info fs.FileInfo) bool {
	return info != nil && info.Mode().IsRegular() && isAt(f, 0)
}

func isAt(f *os.File, offset int64) bool {
	now, err := f.Seek(0, io.SeekCurrent)
	return err == nil && now == offset
}

// pathOf returns "" for a file that has no name any more, like that of a here-document.
func pathOf(f *os.File, info fs.FileInfo) string {
	path := nameOf(f)
	if named, err := os.Stat(path); err != nil || !os.SameFile(info, named) {
		return ""
	}
	return path
}
