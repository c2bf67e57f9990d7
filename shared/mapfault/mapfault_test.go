//go:build linux && (amd64 || arm64)

package mapfault_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"testing"

	"consort/shared/mapfault"
)

// TestEndWith writes to a page that no file is behind, which causes the same signal as a full disk.
func TestEndWith(t *testing.T) {
	const inChild = "CONSORT_TEST_MAPPED"
	if os.Getenv(inChild) == "" {
		child := exec.Command(os.Args[0], "-test.run=^TestEndWith$")
		child.Env = append(os.Environ(), inChild+"="+filepath.Join(t.TempDir(), "empty"))
		out, err := child.CombinedOutput()
		if want := "recovered: true\nthe disk is full\n"; string(out) != want || child.ProcessState.ExitCode() != 1 {
			t.Errorf("%v, %q; want status 1 and %q", err, out, want)
		}
		return
	}

	f, err := os.Create(os.Getenv(inChild))
	if err != nil {
		t.Fatal(err)
	}
	page, err := syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	mapfault.EndWith("the disk is full")
	func() {
		defer mapfault.Suspend()()
		defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
		defer func() { fmt.Println("recovered:", recover() != nil) }()
		page[0] = 1
	}()
	written := make(chan struct{})
	go func() {
		page[0] = 1
		close(written)
	}()
	<-written
}
