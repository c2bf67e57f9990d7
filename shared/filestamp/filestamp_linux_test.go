package filestamp

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newFile returns a file that is open for reading.
func newFile(t *testing.T) *os.File {
	path := t.TempDir() + "/data"
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	f, err := os.Open(path)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func stampOf(t *testing.T, f *os.File) Stamp {
	stamp, err := Of(f)
	must(t, err)
	return stamp
}

func agedStamp(t *testing.T, f *os.File) Stamp {
	stamp := stampOf(t, f)
	testenv.WaitFor(t, "the clock to tick", func() bool { return time.Since(time.Unix(0, stamp.Changed)) > stamp.Resolution() })
	return stamp
}

func TestSettled(t *testing.T) {
	f := newFile(t)
	if stamp, ok := Settled(f); ok && time.Since(time.Unix(0, stamp.Changed)) < stamp.Resolution() {
		t.Error("a file that has just changed is settled")
	}

	stamp := agedStamp(t, f)
	info, err := f.Stat()
	must(t, err)
	if OfInfo(info) != stamp {
		t.Errorf("OfInfo returns %v, want %v", OfInfo(info), stamp)
	}
	want := KindOf(f) == Local && CheckNoWriter(f) == nil
	if _, ok := Settled(f); ok != want {
		t.Errorf("an untouched file is settled: %t, want %t", ok, want)
	}

	must(t, os.WriteFile(f.Name(), []byte("new"), 0o600))
	must(t, os.Chtimes(f.Name(), time.Time{}, info.ModTime()))
	if want && stampOf(t, f) == stamp {
		t.Error("the stamp is unchanged after a write that restores the size and the time")
	}
}

func TestFileWithWriterIsNotSettled(t *testing.T) {
	f := newFile(t)
	writer, err := os.OpenFile(f.Name(), os.O_RDWR, 0)
	must(t, err)
	agedStamp(t, f)
	if _, ok := Settled(f); ok {
		t.Error("a file that is open for writing is settled")
	}

	mapped, err := unix.Mmap(int(writer.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer func() { must(t, unix.Munmap(mapped)) }()
	must(t, writer.Close())
	mapped[0]++
	stamp := agedStamp(t, f)
	if _, ok := Settled(f); ok {
		t.Error("a file that is mapped for writing is settled")
	}

	if KindOf(f) == Local { // as Settled does for the files of other accounts
		must(t, protectPages(f))
		mapped[0]++
		if stampOf(t, f) == stamp {
			t.Error("the stamp is unchanged after a write to a protected page")
		}
	}
}

func TestResolutionOfWholeSeconds(t *testing.T) {
	if got := (Stamp{Changed: 7e9}).Resolution(); got <= time.Second {
		t.Errorf("the resolution is %v, want more than a second", got)
	}
}
