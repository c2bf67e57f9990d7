package delivery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"consort/shared/definition"
	"consort/shared/filelock"
	"consort/shared/retry"
)

const lockFile = definition.ReservedDir + "-lock"

// lock creates a directory, and waits until no other delivery uses it.
func lock(ctx context.Context, dir string, waiting func()) (unlock func(), _ error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir) // Windows can remove an open file only if it was opened in this way
	if err != nil {
		return nil, err
	}

	pause := retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		f, err := tryLock(root)
		if f != nil {
			return func() {
				_ = root.Remove(lockFile) // or the next delivery uses the file again
				f.Close()
				root.Close()
			}, nil
		}
		if err == nil && waiting != nil {
			waiting()
			waiting = nil
		}
		if err == nil {
			err = pause.Wait(ctx, 0)
		}
		if err != nil {
			root.Close()
			return nil, fmt.Errorf("write to %s: %w", dir, err)
		}
	}
}

// tryLock returns nil if another delivery has the lock, or has just removed the file.
func tryLock(root *os.Root) (*os.File, error) {
	f, err := root.OpenFile(lockFile, os.O_RDWR|os.O_CREATE, 0o666)
	if errors.Is(err, fs.ErrPermission) {
		f, _ = root.Open(lockFile) // it can belong to a colleague
	}
	if f == nil {
		return nil, err
	}

	if filelock.Try(f) {
		opened, _ := f.Stat()
		current, _ := root.Stat(lockFile)
		if os.SameFile(opened, current) {
			return f, nil
		}
	}
	return nil, f.Close()
}
