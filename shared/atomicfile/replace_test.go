//go:build unix

package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestReplaceGivesNoMoreAccess(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.WriteFile(in("usual"), nil, 0o666), os.WriteFile(in("group"), nil, 0o600),
		os.Chmod(in("group"), 0o640), os.Symlink("usual", in("link")))
	if err != nil {
		t.Fatal(err)
	}
	usual, _ := os.Stat(in("usual"))

	for name, want := range map[string]fs.FileMode{"group": 0o640, "link": 0o600, "new": usual.Mode()} {
		err := Replace(in(name), func(w io.Writer) error {
			if info, _ := w.(*os.File).Stat(); info.Mode() != 0o600 {
				t.Errorf("%s: the temporary file has the mode %v, want 0600", name, info.Mode())
			}
			return nil
		})
		if info, _ := os.Lstat(in(name)); err != nil || info.Mode() != want {
			t.Errorf("%s: got %v (%v), want the mode %v", name, info, err, want)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 4 {
		t.Errorf("the directory has %v, want no temporary file", entries)
	}
}
