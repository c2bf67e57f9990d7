package testenv

import (
	"bufio"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// MountFUSE shows a directory at a second place through FUSE, and returns that place.
func MountFUSE(t *testing.T, dir string) string {
	Need(t, "bindfs")
	NeedRoot(t, "to mount a FUSE file system")
	view := t.TempDir()
	if out, err := exec.Command("bindfs", dir, view).CombinedOutput(); err != nil {
		Skip(t, "needs FUSE: "+string(out))
	}
	t.Cleanup(func() { _ = syscall.Unmount(view, syscall.MNT_DETACH) })
	return view
}

//go:embed testdata/cachingfs.py
var cachingFS string

// MountCachingFS mounts an empty file system that behaves like Lustre: stat shows the old access time of a file until
// nobody has asked for the time of the expiry. It returns the directory that really has the files.
func MountCachingFS(t *testing.T, mountPoint string, expiry time.Duration) (disk string) {
	t.Helper()
	python := needDebianPython(t, "fusepy")
	NeedRoot(t, "to mount a FUSE file system")
	if _, err := os.Stat("/dev/fuse"); err != nil {
		Skip(t, "needs FUSE: "+err.Error())
	}

	disk = t.TempDir()
	cmd := exec.Command(python, "-c", cachingFS, disk, mountPoint, fmt.Sprint(expiry.Seconds()))
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Unmount(mountPoint, syscall.MNT_DETACH)
		_ = stdin.Close()
		_ = cmd.Wait()
	})

	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("the file system did not start: %v", err)
	}
	return disk
}
