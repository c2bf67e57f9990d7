package content_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"consort/coordinator/content"
)

// damage changes one byte of a stored file.
func damage(t *testing.T, dir, sum string) {
	t.Helper()
	path := filepath.Join(dir, "sha256", sum[:2], sum)
	data, err := os.ReadFile(path)
	check(t, err)
	data[0] ^= 1
	check(t, os.Chmod(path, 0o600))
	check(t, os.WriteFile(path, data, 0o400))
}

func put(t *testing.T, s *content.Store, text string) string {
	t.Helper()
	b, err := s.Put(t.Context(), strings.NewReader(text), 1<<30)
	check(t, err)
	return b.SHA256
}

// TestDamagedFile checks that a damaged file cannot be opened until its content is stored again.
func TestDamagedFile(t *testing.T) {
	dir := t.TempDir()
	old := openStore(t, dir, content.SpaceLimits{})
	bad, good := put(t, old, "spectrum"), put(t, old, "curve")
	s := openStore(t, dir, content.SpaceLimits{}) // started again
	damage(t, dir, bad)
	for range 2 {
		_, err := s.Open(bad)
		want(t, err, content.ErrCorrupt)
	}
	_, err := s.Stat(bad)
	want(t, err, content.ErrCorrupt)
	put(t, s, "spectrum")
	for sum, text := range map[string]string{bad: "spectrum", good: "curve"} {
		f, err := s.Open(sum)
		check(t, err)
		if data, err := io.ReadAll(f); string(data) != text || err != nil {
			t.Errorf("%q, %v", data, err)
		}
		f.Close()
	}
}

// TestBackgroundCheck checks that damage is found in files that nobody opens, even if they were intact before.
func TestBackgroundCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := openStore(t, dir, content.SpaceLimits{})
		first, second := put(t, s, "first"), put(t, s, "second")
		damage(t, dir, first)
		loop := filepath.Join(dir, "sha256", "00", strings.Repeat("0", 64)) // it cannot be opened
		check(t, os.Symlink(loop, loop))
		go func() { _ = s.RunChecks(t.Context()) }()
		time.Sleep(time.Hour)
		_, err := s.Stat(first)
		want(t, err, content.ErrCorrupt)
		_, err = s.Stat(second)
		check(t, err)
		damage(t, dir, second)
		time.Sleep(8 * 24 * time.Hour)
		_, err = s.Open(second)
		want(t, err, content.ErrCorrupt)
	})
}

// TestUnopenableFile checks that a file that cannot be opened counts as damaged, so that it is replaced.
func TestUnopenableFile(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir, content.SpaceLimits{})
	sum := put(t, s, "spectrum")
	path := filepath.Join(dir, "sha256", sum[:2], sum)
	check(t, os.Remove(path))
	check(t, syscall.Mknod(path, syscall.S_IFSOCK|0o600, 0)) // even root cannot open it
	_, err := s.Open(sum)
	want(t, err, content.ErrCorrupt)
	_, err = s.Stat(sum)
	want(t, err, content.ErrCorrupt)
	check(t, s.Verify(t.Context(), put(t, s, "spectrum")))
}

// TestCopyThatDoesNotFit checks that no byte of such a copy is read. Each try would fill the disk again.
func TestCopyThatDoesNotFit(t *testing.T) {
	s := openStore(t, t.TempDir(), content.SpaceLimits{
		Statfs: func(string) (free, total int64, err error) { return 10 << 30, 100 << 30, nil },
	})
	errRead := errors.New("it was read")
	for size, wanted := range map[int64]error{5 << 30: errRead, 5<<30 + 1: content.ErrDiskLow, 96 << 30: content.ErrDiskSmall} {
		_, err := s.ReceiveCopy(t.Context(), iotest.ErrReader(errRead), content.File{Size: size}, content.Ordinary)
		want(t, err, wanted)
	}
}
