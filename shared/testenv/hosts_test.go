package testenv

import (
	"os"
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
