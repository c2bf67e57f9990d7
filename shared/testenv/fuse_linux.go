package testenv

import (
	"os/exec"
	"syscall"
	"testing"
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
