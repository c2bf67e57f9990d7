package definition

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
)

// File is one file of a bundle.
type File struct {
	Path   string // relative to the definition's folder, with "/"
	SHA256 string // lower-case hexadecimal
	Size   int64
	Data   []byte
	// Source writes the content of a file that is not in Data. It stops at the first error of the writer.
	Source func(io.Writer) error `json:"-"`
}

// NewFiles returns files in memory, by their paths.
func NewFiles(contents map[string][]byte) map[string]File {
	files := make(map[string]File, len(contents))
	for path, data := range contents {
		sum := sha256.Sum256(data)
		files[path] = File{Path: path, SHA256: hex.EncodeToString(sum[:]), Size: int64(len(data)), Data: data}
	}
	return files
}

// ByPath returns the files of a bundle by their paths.
func (b *Bundle) ByPath() map[string]File {
	files := make(map[string]File, len(b.Files))
	for _, f := range b.Files {
		files[f.Path] = f
	}
	return files
}

// CopyTo writes the content of the file.
func (f File) CopyTo(w io.Writer) error {
	if f.Source != nil {
		return f.Source(w)
	}
	_, err := w.Write(f.Data)
	return err
}

// Bytes returns the content of the file. Look at its Size first.
func (f File) Bytes() ([]byte, error) {
	data, err := f.start(int(max(0, f.Size)) + 1)
	if err == nil && int64(len(data)) != f.Size {
		return nil, fmt.Errorf("the file %q does not have %d bytes, which is its expected size", clip(f.Path), f.Size)
	}
	return data, err
}

// IsProgram is the function IsProgram for the content of the file.
func (f File) IsProgram() (is bool, err error) {
	var start []byte
	err = f.scan(func(p []byte) bool {
		start = append(start, p[:min(len(p), maxFirstLine)]...)
		return len(start) < maxFirstLine
	})
	return IsProgram(start), err
}

// start returns up to n bytes of the file. It reads the rest too, because a Source may check the SHA-256 at the end.
func (f File) start(n int) ([]byte, error) {
	if f.Source == nil {
		return f.Data[:min(n, len(f.Data))], nil
	}
	data := make([]byte, 0, max(0, min(int64(n), f.Size)))
	err := f.scan(func(p []byte) bool {
		data = append(data, p[:min(len(p), n-len(data))]...)
		return true
	})
	return data, err
}

// scan calls more with the pieces of the file, until it returns false.
func (f File) scan(more func([]byte) bool) error {
	s := &scanner{more: more}
	if err := f.CopyTo(s); !s.stopped {
		return err
	}
	return nil
}

type scanner struct {
	more    func([]byte) bool
	stopped bool
}

func (s *scanner) Write(p []byte) (int, error) {
	if s.stopped = s.stopped || !s.more(p); s.stopped {
		return 0, errors.New("the rest of the file is not needed")
	}
	return len(p), nil
}

// firstCRLF returns the number of the first line with a Windows line end, and the start of the file. The number is 0
// if there is none, or if a NUL byte comes before it.
func (f File) firstCRLF() (line int, start []byte, err error) {
	lines, afterCR := 1, false
	err = f.scan(func(p []byte) bool {
		start = append(start, p[:min(len(p), maxFirstLine-len(start))]...)
		text, _, isBinary := bytes.Cut(p, []byte{0})
		before, _, found := bytes.Cut(text, []byte("\r\n"))
		if afterCR && bytes.HasPrefix(text, []byte("\n")) {
			before, found = nil, true
		}
		if lines += bytes.Count(before, []byte("\n")); found {
			line = lines
		}
		afterCR = bytes.HasSuffix(p, []byte("\r"))
		return !found && !isBinary
	})
	return line, start, err
}
