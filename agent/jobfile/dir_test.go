package jobfile

import (
	"errors"
	"os"
	"testing"
)

func TestDirectoryReplacedBeforeListing(t *testing.T) {
	folder := t.TempDir()
	d, err := openDir(folder, folder, fresh)
	if err := errors.Join(err, os.Rename(folder, folder+".old"), os.Symlink(t.TempDir(), folder)); err != nil {
		t.Fatal(err)
	}
	defer d.close()
	if _, err := d.openNames(); !errors.Is(err, ErrIrregular) {
		t.Errorf("got %v, want %v", err, ErrIrregular)
	}
}

// TestLinkedDirectories: each call follows a link to a directory only if the link stays in the attempt's folder.
func TestLinkedDirectories(t *testing.T) {
	closed := func(f *os.File, _ os.FileInfo, err error) error { return errors.Join(err, f.Close()) }
	for name, call := range map[string]func(folder, dir string) error{
		"Open":        func(folder, dir string) error { return closed(Open(folder, dir+"/file")) },
		"OpenCached":  func(folder, dir string) error { return closed(OpenCached(folder, dir+"/file")) },
		"Write":       func(folder, dir string) error { return Write(folder, dir+"/file", nil, 0o600) },
		"Remove":      func(folder, dir string) error { return Remove(folder, dir+"/file") },
		"RemoveEmpty": func(folder, dir string) error { return RemoveEmpty(folder, dir+"/empty") },
		"Create": func(folder, dir string) error {
			f, err := Create(folder, dir+"/new/file", 0o600)
			return closed(f, nil, err)
		},
		"List": func(folder, dir string) error {
			_, err := List(folder, dir, 10)
			return err
		},
	} {
		t.Chdir(t.TempDir())
		err := errors.Join(os.MkdirAll("a/work/empty", 0o700), os.WriteFile("a/work/file", nil, 0o600),
			os.Symlink("work", "a/inside"), os.Mkdir("b", 0o700), os.Symlink("../a/work", "b/out"), os.Symlink("a", "c"))
		if err != nil {
			t.Fatal(err)
		}

		for _, dir := range []string{"b/out", "b/../a/work", "c/work"} {
			if call(dir[:1], dir) == nil {
				t.Errorf("%s has reached another attempt's folder through %s, want an error", name, dir)
			}
		}
		if err := call("a", "a/inside"); err != nil {
			t.Errorf("%s through a link inside the folder: %v, want no error", name, err)
		}
	}
}
