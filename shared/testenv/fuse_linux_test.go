package testenv

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestCachingFSHidesReadWhileAsked(t *testing.T) {
	const expiry = time.Second
	view := t.TempDir()
	disk := MountCachingFS(t, view, expiry)
	old := time.Unix(1e9, 0)
	showsRead := func(dir, name string) bool {
		var stat syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, name), &stat); err != nil {
			t.Fatal(err)
		}
		return stat.Atim.Sec != old.Unix()
	}

	for _, name := range []string{"alone", "watched"} {
		file := filepath.Join(view, name)
		if err := os.WriteFile(file, []byte("data"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(file, old, old.Add(time.Hour)); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(file); string(text) != "data" {
			t.Fatalf("read %q (%v), want what was written", text, err)
		}
	}
	if !showsRead(disk, "watched") {
		Skip(t, "needs access times in the temporary directory")
	}

	asked := time.Now()
	for end := asked.Add(expiry * 3 / 2); asked.Before(end); {
		previous := asked
		asked = time.Now()
		if !showsRead(view, "watched") {
			continue
		}
		if time.Since(previous) < expiry {
			t.Fatal("stat shows the read of a file that is asked for all the time, want the old access time")
		}
		t.Skip("this process was paused for longer than the expiry")
	}
	if !showsRead(view, "alone") {
		t.Error("stat hides the read of a file that was left alone, want the new access time")
	}

	if err := os.Truncate(filepath.Join(disk, "watched"), 1); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(view, "watched")); err != nil || info.Size() != 1 {
		t.Errorf("stat gives %v (%v), want the new size at once", info, err)
	}
}
