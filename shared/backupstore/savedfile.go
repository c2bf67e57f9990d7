package backupstore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"consort/shared/backupfile"
)

// FileError says why a stored file cannot be read from a folder.
type FileError struct {
	backupfile.File
	Path string
	Err  error
}

func (e *FileError) Error() string {
	cause := e.Err
	if withPath := new(os.PathError); errors.As(cause, &withPath) {
		cause = withPath.Err
	}
	return fmt.Sprintf("%s: %v", e.Path, cause)
}

var errChanged = errors.New("the file's content has changed")

// savedFile reads a stored file from a folder, and checks it.
type savedFile struct {
	path        string
	want        backupfile.File
	isEncrypted bool // by the settings of the folder, because users can store files of age
	keys        Identities

	file  *os.File
	plain io.Reader
	sum   hash.Hash
	size  int64
	err   error // with which the content has ended, unless it is right
}

func (f *savedFile) open() (err error) {
	if f.file, err = os.Open(f.path); err != nil {
		return err
	}
	if f.plain, f.sum = f.file, sha256.New(); f.isEncrypted {
		f.plain, err = f.keys.decrypt(f.file)
	}
	return err
}

func (f *savedFile) Read(p []byte) (int, error) {
	if f.err == nil && f.file == nil {
		f.err = f.open()
	}
	if f.err != nil {
		return 0, f.err
	}
	n, err := f.plain.Read(p)
	f.sum.Write(p[:n])
	if f.size += int64(n); f.size > f.want.Size || err == io.EOF && hex.EncodeToString(f.sum.Sum(nil)) != f.want.SHA256 {
		n, err = 0, errChanged
	}
	if err != io.EOF {
		f.err = err
	}
	return n, err
}

func (f *savedFile) close() {
	if f.file != nil {
		f.file.Close()
	}
}
