//go:build unix

package filelock

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A child process has copies of all descriptors between fork and exec. The duplicate stands for such a copy.
func TestCloseUnlocksDespiteACopyOfTheDescriptor(t *testing.T) {
	name := filepath.Join(t.TempDir(), "LOCK")
	first, err := Open(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		t.Fatal(err)
	}
	duplicate, err := unix.Dup(int(first.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(duplicate)
	if _, err := Open(name, os.O_RDWR); !errors.Is(err, ErrLocked) {
		t.Errorf("lock a locked file: got %v, want %v", err, ErrLocked)
	}

	if err := Close(first); err != nil {
		t.Fatal(err)
	}
	second, err := Open(name, os.O_RDWR)
	if err != nil {
		t.Fatalf("lock the file after Close: got %v, want no error", err)
	}
	second.Close()
}
