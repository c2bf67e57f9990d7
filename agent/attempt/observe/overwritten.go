package observe

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"consort/agent/jobfile"
	"consort/agent/staging"
)

// spareOffset is beyond the end of any file that a script receives.
const spareOffset = 1 << 40

// addSpareBlock allocates a block beyond the end of a file. Truncation frees it, but appending and writing in place do
// not. Neither times nor content tell these apart.
func addSpareBlock(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, spareOffset, 1) }

// lacksSpareBlock reports whether a file has only the blocks that its content needs.
func lacksSpareBlock(f *os.File) bool {
	var s unix.Stat_t
	if unix.Fstat(int(f.Fd()), &s) != nil {
		return false
	}
	hole, err := f.Seek(0, unix.SEEK_HOLE)
	return err == nil && hole == s.Size && s.Blocks*512-s.Size < int64(s.Blksize) //nolint:unconvert // int32 on Arm
}

// isOverwritten reports whether nothing is left of the old content of a file that the job has written.
func (o *observer) isOverwritten(ctx context.Context, f markedFile, after state) bool {
	switch {
	case after.Size == 0:
		return true
	case after.Size < f.Before.Size:
		return !o.mayBeCutOff(ctx, f, after.Size)
	case !f.HasSpare:
		return after.Size == f.Before.Size && o.hasContent(ctx, f.Path, f.SHA256)
	}

	file, _, err := jobfile.OpenIn(o.root, f.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	return lacksSpareBlock(file)
}

// mayBeCutOff reports whether a file that has become shorter may be the beginning of its old content.
func (o *observer) mayBeCutOff(ctx context.Context, f markedFile, size int64) bool {
	sum := sha256.New()
	err := o.job.Original(f.SHA256, f.Before.Size, func(old *os.File) error {
		_, err := io.Copy(sum, io.NewSectionReader(old, 0, size))
		return err
	})
	return err != nil || !errors.Is(o.compare(ctx, f.Path, hex.EncodeToString(sum.Sum(nil))), staging.ErrMismatch)
}

func (o *observer) hasContent(ctx context.Context, p, sum string) bool {
	return o.compare(ctx, p, sum) == nil
}

func (o *observer) compare(ctx context.Context, p, sum string) error {
	file, _, err := jobfile.OpenIn(o.root, p)
	if err != nil {
		return err
	}
	defer file.Close()
	return staging.CopyVerified(ctx, io.Discard, file, sum)
}
