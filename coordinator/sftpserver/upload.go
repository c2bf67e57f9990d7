package sftpserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"consort/coordinator/content"
)

const (
	// reorderWindow is how many bytes a client can have in flight. Their packets can be written in any order. So after
	// a restart, the last part of a file may have gaps, and this many bytes must be uploaded again.
	reorderWindow = 32 << 20
	// maxHashPerWrite is how many bytes one write reads back and hashes at most. It limits how long a write takes.
	maxHashPerWrite = 4 << 20
	// readBuffer is the size of the buffer for reading files.
	readBuffer = 256 << 10
	// writebackEvery is the number of bytes after which the system is asked to write them to the disk.
	writebackEvery = 16 << 20
)

// errRewrite is returned for a write that would change hashed bytes.
var errRewrite = errors.New("this part of the file was already received with different bytes: truncate or remove " +
	"the file to start again")

// upload is one uploaded file. It exists longer than the connections that write it.
type upload struct {
	rel     string // path below the folder; guarded by the folder's mu
	size    atomic.Int64
	removed atomic.Bool // removed, or replaced by a rename

	mu               sync.Mutex // held while bytes are written and hashed, so that the hash is that of the file
	prefix           *prefixHash
	writebackStarted int64 // bytes that the system was asked to write to the disk
}

// recoverUpload returns the upload for a file of an earlier process.
func recoverUpload(rel string, size int64) *upload {
	u := &upload{rel: rel, prefix: newPrefixHash()}
	u.size.Store(size)
	if sure := size - reorderWindow; sure > 0 {
		u.prefix.ahead = []span{{0, sure}}
	}
	return u
}

// writeAt writes b at off. It hashes b when there is no gap before it.
func (u *upload) writeAt(a *attemptFolder, l Lease, f *os.File, b []byte, off int64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := a.checkWritable(); err != nil {
		return err
	}
	if u.removed.Load() {
		return fmt.Errorf("the file was removed: %w", fs.ErrNotExist)
	}

	b, off, err := u.skipHashed(f, b, off)
	if err != nil || len(b) == 0 {
		return err
	}
	if err := u.countGrowth(a, l, off+int64(len(b))); err != nil {
		return err
	}
	if _, err := f.WriteAt(b, off); err != nil {
		return content.DiskError("write", err)
	}

	if err := u.prefix.add(b, off); err != nil {
		return err
	}
	if u.prefix.contiguous() > u.prefix.hashed {
		if err := u.hashBacklog(f); err != nil {
			return err
		}
	}

	if n := u.prefix.hashed - u.writebackStarted; n >= writebackEvery {
		content.StartWriteback(f, u.writebackStarted, n)
		u.writebackStarted += n
	}
	return nil
}

// waitForWrite waits for a write in progress. It is called after the folder's state has changed, so no other write
// follows.
func (u *upload) waitForWrite() {
	u.mu.Lock()
	defer u.mu.Unlock()
}

// skipHashed returns the part of b that is not hashed yet. It fails if the other part differs from the file.
func (u *upload) skipHashed(f *os.File, b []byte, off int64) ([]byte, int64, error) {
	known := min(u.prefix.hashed-off, int64(len(b)))
	if known <= 0 {
		return b, off, nil
	}
	have := make([]byte, known)
	if _, err := f.ReadAt(have, off); err != nil {
		return nil, 0, fmt.Errorf("read back what was written: %w", err)
	}
	if !bytes.Equal(have, b[:known]) {
		return nil, 0, errRewrite
	}
	return b[known:], off + known, nil
}

// countGrowth checks the limits of the lease, and counts the bytes, before the file grows to end.
func (u *upload) countGrowth(a *attemptFolder, l Lease, end int64) error {
	more := end - u.size.Load()
	if more <= 0 {
		return nil
	}
	if l.MaxFileBytes > 0 && end > l.MaxFileBytes {
		return fmt.Errorf("the file has %d bytes, the limit is %d: %w", end, l.MaxFileBytes, errLeaseLimit)
	}
	if total := a.bytes.Add(more); l.MaxBytes > 0 && total > l.MaxBytes {
		a.bytes.Add(-more)
		return fmt.Errorf("the attempt's files total %d bytes, the limit is %d: %w", total, l.MaxBytes, errLeaseLimit)
	} else if err := a.count(l, total, 0); err != nil {
		a.bytes.Add(-more)
		return err
	}
	u.size.Store(end)
	return nil
}

// hashBacklog hashes at most maxHashPerWrite of the contiguous bytes.
func (u *upload) hashBacklog(f *os.File) error {
	buf := make([]byte, readBuffer)
	for range maxHashPerWrite / readBuffer {
		if more, err := u.prefix.hashMore(f, buf); err != nil || !more {
			return err
		}
	}
	return nil
}

// hashContiguous hashes all contiguous bytes. If all is true, it treats the whole file as contiguous.
func (u *upload) hashContiguous(ctx context.Context, f *os.File, all bool) error {
	if size := u.size.Load(); all && u.prefix.hashed < size {
		u.prefix.ahead = []span{{u.prefix.hashed, size}}
	}
	if u.prefix.contiguous() == u.prefix.hashed {
		return nil
	}
	buf := make([]byte, readBuffer)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		if more, err := u.prefix.hashMore(f, buf); err != nil || !more {
			return err
		}
	}
}

// reset truncates the file, for a client that starts again.
func (u *upload) reset(a *attemptFolder, f *os.File) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := a.checkWritable(); err != nil {
		return err
	}
	if u.size.Load() == 0 {
		return nil
	}
	if err := f.Truncate(0); err != nil {
		return fmt.Errorf("empty the file: %w", err)
	}
	if !u.removed.Load() {
		a.bytes.Add(-u.size.Load())
	}
	u.size.Store(0)
	u.prefix, u.writebackStarted = newPrefixHash(), 0
	return nil
}

// verifiedPrefix returns the number of bytes without a gap, and their SHA-256.
func (u *upload) verifiedPrefix(ctx context.Context, a *attemptFolder, rel string) (int64, string, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.prefix.contiguous() > u.prefix.hashed {
		f, err := a.openEntry(rel)
		if err != nil {
			return 0, "", fmt.Errorf("open an uploaded file: %w", err)
		}
		defer f.Close()
		if err := u.hashContiguous(ctx, f, false); err != nil {
			return 0, "", err
		}
	}
	return u.prefix.hashed, u.prefix.hex(), nil
}
