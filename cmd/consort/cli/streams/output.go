package streams

import (
	"io"
	"os"
)

// Output is a file that a shell has opened for this command alone, as with ">table.dat". It is written only through the
// inherited descriptor, because the shell may pass that descriptor to further commands.
type Output struct {
	Path   string // absolute, without links
	HasGap bool   // a part of what the job has printed is missing

	Written *Digest // by this command

	file *os.File
}

// OpenOutput returns nil unless out is an empty regular file that is not appended to, and differs from messages.
func OpenOutput(out, messages any) *Output {
	f, info := open(out)
	if !isAtStart(f, info) || info.Size() > 0 || isAppending(f) || os.SameFile(info, Stat(messages)) {
		return nil
	}
	path := pathOf(f, info)
	if path == "" {
		return nil
	}
	return &Output{Path: path, Written: NewDigest(), file: f}
}

func (o *Output) Write(data []byte) (int, error) {
	n, err := o.file.Write(data)
	_, _ = o.Written.Write(data[:n]) // it cannot fail
	return n, err
}

// IsShared reports whether another process has added to the file, or has shortened it.
func (o *Output) IsShared() bool {
	info := Stat(o.file)
	return info == nil || info.Size() != o.Written.Size || !isAt(o.file, o.Written.Size)
}

// Rewind empties the file, unless it is shared.
func (o *Output) Rewind() error {
	if o.IsShared() {
		return nil
	}
	if err := o.file.Truncate(0); err != nil {
		return err
	}

	o.Written = NewDigest()
	o.HasGap = false
	_, err := o.file.Seek(0, io.SeekStart)
	return err
}

// Replace gives the file the content of another one, unless it is shared.
func (o *Output) Replace(path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()

	if o.IsShared() {
		return nil
	}
	if err := o.Rewind(); err != nil {
		return err
	}
	_, err = io.Copy(o, from)
	return err
}
