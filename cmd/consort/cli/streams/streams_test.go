//go:build linux || darwin

package streams

import (
	"os"
	"path/filepath"
	"testing"
)

func create(t *testing.T, content string, flags int) *os.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, flags, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func wantContent(t *testing.T, o *Output, after, want string) {
	t.Helper()
	if got, err := os.ReadFile(o.Path); string(got) != want || err != nil {
		t.Errorf("content after %s: got %q (%v), want %q", after, got, err, want)
	}
}

func TestOutputHoldsTheLastAttempt(t *testing.T) {
	o := OpenOutput(create(t, "", os.O_WRONLY), nil)
	_, _ = o.Write([]byte("a long first attempt"))
	if err := o.Rewind(); err != nil {
		t.Fatal(err)
	}
	_, _ = o.Write([]byte("second"))
	wantContent(t, o, "a second attempt", "second")

	if err := o.Replace(create(t, "all", os.O_RDONLY).Name()); err != nil {
		t.Fatal(err)
	}
	wantContent(t, o, "Replace", "all")
}

func TestSharedOutputIsNeverEmptied(t *testing.T) {
	f := create(t, "", os.O_WRONLY)
	o := OpenOutput(f, nil)
	_, _ = o.Write([]byte("ours "))
	_, _ = f.WriteString("theirs")
	if err := o.Rewind(); err != nil {
		t.Fatal(err)
	}
	if err := o.Replace(create(t, "all", os.O_RDONLY).Name()); err != nil {
		t.Fatal(err)
	}
	wantContent(t, o, "Rewind and Replace", "ours theirs")
}
