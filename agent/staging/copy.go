package staging

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/filestamp"
	"consort/shared/retry"
)

const (
	// copyPiece is how many bytes the kernel copies before the context is checked again.
	copyPiece = 256 << 20
	// minAwaitedSize is the size from which hashing a file again costs more than waiting for its stamp to settle.
	minAwaitedSize = 4 << 20
)

// CopyTo writes a cached file into an empty file, and returns its size. It fails as Use does. The content is hashed,
// unless the cached file has the stamp with which it was hashed before.
func (c *Cache) CopyTo(ctx context.Context, dst *os.File, sha string) (size int64, err error) {
	err = c.Use(sha, func(src *os.File) error {
		info, err := src.Stat()
		if err != nil {
			return err
		}
		size = info.Size()
		return c.copyStamped(ctx, dst, src, sha, filestamp.OfInfo(info))
	})
	return size, err
}

// copyStamped accepts a stamp from the attribute cache of NFS, because it asks the server after the copy.
func (c *Cache) copyStamped(ctx context.Context, dst, src *os.File, sha string, stamp filestamp.Stamp) error {
	isCopied, err := c.copyIfUnverified(ctx, dst, src, sha, stamp)
	if isCopied || err != nil {
		return err
	}

	err = copyInKernel(ctx, dst, src, stamp.Size)
	if err == nil && hasStamp(src, stamp) {
		return nil
	}
	if err := Rewind(dst); err != nil {
		return err
	}
	return CopyVerified(ctx, dst, src, sha)
}

// copyIfUnverified copies and hashes a file in one pass, unless its stamp is verified. Concurrent callers wait for the
// first one if that can save them the hashing.
func (c *Cache) copyIfUnverified(
	ctx context.Context, dst, src *os.File, sha string, stamp filestamp.Stamp,
) (isCopied bool, _ error) {
	known := c.stamps.see(sha, stamp)
	if known.isVerified {
		return false, nil
	}
	if !settle(ctx, src, known) {
		return true, CopyVerified(ctx, dst, src, sha)
	}

	_, unlock, err := c.locks.lock(ctx, sha)
	if err != nil {
		return false, err
	}
	defer unlock()
	if c.stamps.see(sha, stamp).isVerified {
		return false, nil
	}

	if err := CopyVerified(ctx, dst, src, sha); err != nil {
		return false, err
	}
	if hasStamp(src, stamp) {
		c.stamps.setVerified(sha, stamp)
	}
	return true, nil
}

// settle reports whether each change of a file from now on is certain to change its stamp. The age of the stamp counts
// from when the agent first saw it, because the clock of a file server may differ.
func settle(ctx context.Context, f *os.File, known knownStamp) bool {
	kind := filestamp.KindOf(f)
	mayBeMapped := kind == filestamp.NFS && !known.isOwn // on the server, where no client can see it
	if kind == filestamp.Unreliable || mayBeMapped {
		return false
	}
	if wait := known.Resolution() - time.Since(known.firstSeen); wait > 0 {
		isWorthWaiting := known.Size >= minAwaitedSize && known.Resolution() < time.Second
		if !isWorthWaiting || retry.Sleep(ctx, wait) != nil {
			return false
		}
	}
	return kind == filestamp.NFS || filestamp.CheckNoWriter(f) == nil
}

func hasStamp(f *os.File, want filestamp.Stamp) bool {
	got, err := filestamp.Of(f)
	return err == nil && got == want
}

// copyInKernel clones a file, or leaves the copying to the kernel or the file server (copy_file_range). Between two
// file systems, package os reads and writes instead.
func copyInKernel(ctx context.Context, dst, src *os.File, size int64) error {
	if clone(dst, src) {
		return nil
	}
	for left := size; left > 0; left -= copyPiece {
		_, err := io.CopyN(dst, src, min(left, copyPiece))
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// clone reports whether both files now share their blocks, until one of them is written.
func clone(dst, src *os.File) bool { return unix.IoctlFileClone(int(dst.Fd()), int(src.Fd())) == nil }

// Rewind empties a file after a failed copy.
func Rewind(f *os.File) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if info, err := f.Stat(); err == nil && info.Size() == 0 { // ext4 writes a truncated file to disk when it is closed
		return nil
	}
	return f.Truncate(0)
}

// CopyVerified copies all of a file. It fails with ErrMismatch if the content does not have this SHA-256.
func CopyVerified(ctx context.Context, dst io.Writer, src *os.File, sha string) error {
	if f, ok := dst.(*os.File); ok && clone(f, src) {
		dst = io.Discard
	}
	got, err := CopyAndHash(ctx, dst, src)
	if err == nil && got != sha {
		return ErrMismatch
	}
	return err
}

type copyBuffer [256 << 10]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }}

// CopyAndHash copies a file from its start, and returns its SHA-256.
func CopyAndHash(ctx context.Context, dst io.Writer, src *os.File) (string, error) {
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)

	sum := sha256.New()
	content := contextReader{ctx, io.NewSectionReader(src, 0, math.MaxInt64)}
	_, err := io.CopyBuffer(io.MultiWriter(dst, sum), content, buffer[:])
	return hex.EncodeToString(sum.Sum(nil)), err
}
