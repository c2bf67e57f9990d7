package staging

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"consort/agent/jobfile"
)

// localFile is an output that is being read.
type localFile struct {
	f    *os.File
	path string
	want int64       // expected size in bytes
	info fs.FileInfo // when it was opened
	sum  hash.Hash   // of the bytes that have been read
	n    int64       // bytes that have been read
}

func (f File) open() (*os.File, fs.FileInfo, error) {
	if f.Unnamed == nil {
		return jobfile.Open(cmp.Or(f.Folder, filepath.Dir(f.Local)), f.Local)
	}
	info, err := f.Unnamed.Stat()
	if err != nil {
		return nil, nil, err
	}
	again, err := os.Open(fmt.Sprint("/proc/self/fd/", f.Unnamed.Fd()))
	return again, info, err
}

func openLocal(f File) (*localFile, error) {
	file, info, err := f.open()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s does not exist any more: %w", f.Local, ErrChanged)
	case errors.Is(err, jobfile.ErrIrregular):
		return nil, fmt.Errorf("%w: %w", ErrChanged, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errLocal, err)
	case info.Size() != f.Size:
		file.Close()
		return nil, fmt.Errorf("%s has %d bytes instead of %d: %w", f.Local, info.Size(), f.Size, ErrChanged)
	}
	return &localFile{f: file, path: f.Local, want: f.Size, info: info, sum: sha256.New()}, nil
}

// Read reads and hashes exactly as many bytes as the file had when it was opened.
func (l *localFile) Read(b []byte) (int, error) {
	if l.n == l.want {
		return 0, io.EOF
	}
	b = b[:min(int64(len(b)), l.want-l.n)]
	n, err := l.f.Read(b)
	l.sum.Write(b[:n])
	l.n += int64(n)
	if errors.Is(err, io.EOF) {
		return n, fmt.Errorf("%s has become shorter: %w", l.path, ErrChanged)
	}
	if err != nil {
		return n, fmt.Errorf("%w: %w", errLocal, err)
	}
	return n, nil
}

// mark is a position in a file, with the hash up to it. The zero value is the start.
type mark struct {
	n    int64
	sum  []byte // the state of the hash
	info fs.FileInfo
}

func (l *localFile) mark() mark {
	sum, _ := l.sum.(encoding.BinaryMarshaler).MarshalBinary() // it cannot fail for SHA-256
	return mark{l.n, sum, l.info}
}

// seek continues at a mark, or at the start if the file has changed since.
func (l *localFile) seek(m mark) (err error) {
	l.sum.Reset()
	if l.n = 0; m.n > 0 && l.isSame(m.info) {
		l.n, err = m.n, l.sum.(encoding.BinaryUnmarshaler).UnmarshalBinary(m.sum)
	}
	if _, seekErr := l.f.Seek(l.n, io.SeekStart); err != nil || seekErr != nil {
		return fmt.Errorf("%w: %w", errLocal, errors.Join(err, seekErr))
	}
	return nil
}

func (l *localFile) isSame(info fs.FileInfo) bool {
	return os.SameFile(info, l.info) && info.Size() == l.want && info.ModTime().Equal(l.info.ModTime())
}

// skip reads and hashes the bytes up to n without sending them. It reports whether their SHA-256 is sha.
func (l *localFile) skip(ctx context.Context, n int64, sha string) (bool, error) {
	buf := make([]byte, packet)
	for l.n < n {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if _, err := l.Read(buf[:min(int64(len(buf)), n-l.n)]); err != nil {
			return false, err
		}
	}
	return l.hex() == sha, nil
}

func (l *localFile) hex() string { return hex.EncodeToString(l.sum.Sum(nil)) }

// checkUnchanged returns the file's entry in the manifest, or an error if the file has changed since it was opened.
func (l *localFile) checkUnchanged(remote string) (*ManifestFile, error) {
	if l.path != "" {
		info, err := os.Lstat(l.path)
		if err != nil || !l.isSame(info) {
			return nil, fmt.Errorf("%s: %w", l.path, ErrChanged)
		}
	}
	return &ManifestFile{Path: remote, Size: l.want, SHA256: l.hex()}, nil
}
