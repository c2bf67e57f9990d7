package delivery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sync/semaphore"

	"consort/shared/definition"
	"consort/shared/filelock"
	"consort/shared/retry"
)

// The locks of Dir and of Turns have different names, so that a delivery into Turns does not wait for itself.
const (
	lockFile = definition.ReservedDir + "-lock"
	turnFile = definition.ReservedDir + "-turn"
)

// lock creates a directory, and waits until no other delivery has the lock with this name in it.
func lock(ctx context.Context, dir, name string, waiting func()) (unlock func(), _ error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir) // Windows can remove an open file only if it was opened in this way
	if err != nil {
		return nil, err
	}

	pause := retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		f, err := tryLock(root, name)
		if f != nil {
			return func() {
				_ = root.Remove(name) // or the next delivery uses the file again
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

// turn lets only one delivery of this process poll for the lock of Delivery.Turns.
var turn = semaphore.NewWeighted(1)

// TakeTurn waits for the lock of dir. If dir cannot be locked, the caller continues without a turn.
func TakeTurn(ctx context.Context, dir string, waiting func()) (end func(), _ error) {
	if dir == "" || os.MkdirAll(dir, 0o700) != nil {
		return func() {}, nil
	}
	if waiting != nil {
		defer time.AfterFunc(2*time.Second, waiting).Stop() // most turns take milliseconds
	}
	if turn.Acquire(ctx, 1) != nil {
		return nil, context.Cause(ctx)
	}

	unlock, err := lock(ctx, dir, turnFile, nil)
	if err != nil {
		turn.Release(1)
		return func() {}, context.Cause(ctx)
	}
	return func() {
		unlock()
		turn.Release(1)
	}, nil
}

// tryLock returns nil if another delivery has the lock, or has just removed the file.
func tryLock(root *os.Root, name string) (*os.File, error) {
	f, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o666)
	if errors.Is(err, fs.ErrPermission) {
		f, _ = root.Open(name) // it can belong to a colleague
	}
	if f == nil {
		return nil, err
	}

	if filelock.Try(f) {
		opened, _ := f.Stat()
		current, _ := root.Stat(name)
		if os.SameFile(opened, current) {
			return f, nil
		}
	}
	return nil, f.Close()
}
