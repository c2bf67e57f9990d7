package testenv

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// TestDownWhileBusy: a process that was just killed, or a loop device, may still use the folder of the hosts.
func TestDownWhileBusy(t *testing.T) {
	h := NewHosts(t, 1)
	f, err := os.Open(h.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h.Run("down")
	if _, err := os.Stat(h.dir); !os.IsNotExist(err) {
		t.Errorf("the folder still exists: %v", err)
	}
}

// TestPowerCutDuringSandbox: tests of other packages start sandboxes, each with its own copy of all mounts.
func TestPowerCutDuringSandbox(t *testing.T) {
	h := NewHosts(t, 1)
	disk := h.Disk(1, 16)
	sandbox := exec.CommandContext(t.Context(), "cat")
	sandbox.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // makes the copies private
	if _, err := sandbox.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := sandbox.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sandbox.Wait() })

	h.Run("disk", "1", "cut")
	if err := os.WriteFile(disk+"/after", nil, 0o600); err != nil {
		t.Errorf("want a working disk after the power cut: %v", err)
	}
}
