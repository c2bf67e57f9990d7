package batch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/testenv"
)

// TestPowerCut simulates a power cut at the moment at which the file exit appears. All outputs must be on disk then.
// With a sync that does nothing they are not, which shows that the test works.
func TestPowerCut(t *testing.T) {
	hosts := testenv.NewHosts(t, 1)
	disk := hosts.Disk(1, 64)
	const script = `mkdir -p new/sub; echo result >new/sub/answer.txt; echo named >"$1"; ln new/sub/answer.txt hard; ln -s nowhere soft
head -c 300000 /dev/zero >big; echo out; echo err >&2`
	survives := func(t *testing.T, name string, tracer ...string) bool {
		a := newAttempt(t, nil, "sh", "-c", script, "sh", "named by a parameter")
		a.dir = filepath.Join(disk, name)
		a.WorkDir = filepath.Join(a.dir, "work")
		a.Stdout, a.Stderr = filepath.Join(a.dir, "stdout"), filepath.Join(a.dir, "stderr")
		if err := os.MkdirAll(a.WorkDir, 0o700); err != nil {
			t.Fatal(err)
		}
		path, err := WriteWrapper(a.dir, a.Program)
		if err != nil {
			t.Fatal(err)
		}
		cmd := hosts.Command(slices.Concat([]string{"exec", "1"}, tracer, []string{"sh", path})...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		stopWriting(t, disk, filepath.Join(a.dir, ExitFile), cmd)
		hosts.Run("disk", "1", "cut")
		return a.whole(t)
	}

	t.Run("synced", func(t *testing.T) {
		if !survives(t, "synced") {
			t.Error("outputs are missing after the power cut, want all of them")
		}
	})

	// Linux may write files to the disk at any time, for example when any program calls sync. So one loss is enough.
	t.Run("sync does nothing", func(t *testing.T) {
		const cuts = 10
		for n := range cuts {
			if !survives(t, fmt.Sprint("unsynced-", n), "strace", "-f", "-qq", "-o", "/dev/null",
				"-e", "trace=fsync,syncfs,sync", "-e", "inject=fsync,syncfs,sync:retval=0") {
				return
			}
		}
		t.Errorf("all outputs have survived %d power cuts, want a loss", cuts)
	})
}

// stopWriting waits for a file and makes the disk lose everything that is not on it in that moment.
func stopWriting(t *testing.T, disk, file string, writer *exec.Cmd) {
	t.Helper()
	root, err := os.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	deadline := time.Now().Add(time.Minute)
	for _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist); _, err = os.Lstat(file) {
		if time.Now().After(deadline) {
			t.Fatal("the wrapper did not come to its end")
		}
	}
	const shutdown, withoutFlush = 0x8004587D, 2 // EXT4_IOC_SHUTDOWN
	if err := unix.IoctlSetPointerInt(int(root.Fd()), shutdown, withoutFlush); err != nil {
		t.Fatal(err)
	}
	_ = writer.Wait() // nothing can be written any more
}

// whole reports whether everything that the program of TestPowerCut left is there.
func (a *attempt) whole(t *testing.T) bool {
	t.Helper()
	whole := true
	for path, want := range map[string]int64{
		"work/new/sub/answer.txt": 7, "work/named by a parameter": 6, "work/hard": 7, "work/big": 300000, "stdout": 4,
		"stderr": 4,
	} {
		info, err := os.Stat(filepath.Join(a.dir, path))
		if err != nil || info.Size() != want {
			t.Logf("%s: %v", path, err)
			whole = false
		}
	}
	report, _ := os.ReadFile(filepath.Join(a.dir, endedFile))
	if _, err := parseExit(report); err != nil {
		t.Logf("%s: %v", endedFile, err)
		whole = false
	}
	_, err := os.Lstat(filepath.Join(a.dir, "work/soft"))
	return whole && err == nil
}
