package jobfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestLinkAboveFolder: the path of the work folder has a link at many sites.
func TestLinkAboveFolder(t *testing.T) {
	real, link := t.TempDir(), filepath.Join(t.TempDir(), "scratch")
	if err := errors.Join(os.Symlink(real, link), os.MkdirAll(real+"/attempt/meta", 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{real + "/attempt", link + "/attempt"} {
		if _, _, err := Open(folder, folder+"/meta/missing"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a missing file in %s: %v", folder, err)
		}
		if err := Write(folder, folder+"/meta/file", []byte(folder), 0o600); err != nil {
			t.Fatal(err)
		}
		f, _, err := Open(folder, folder+"/meta/file")
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(f); errors.Join(err, f.Close()) != nil || string(text) != folder {
			t.Errorf("read %q, %v; want %q", text, err, folder)
		}
		if Write(folder, folder+"/../outside", nil, 0o600) == nil {
			t.Errorf("a file outside %s was written", folder)
		}
	}
}

// TestHostileFolder: a code can replace a file or its folder with anything. Nothing outside is read or written, and
// no call blocks.
func TestHostileFolder(t *testing.T) {
	outside := t.TempDir()
	victim := filepath.Join(outside, "file")
	for what, put := range map[string]func(dir, path string) error{
		"a link":             func(_, path string) error { return os.Symlink(victim, path) },
		"a link inside":      func(dir, path string) error { return os.Symlink("../other", path) },
		"a dangling link":    func(_, path string) error { return os.Symlink(victim+"-not", path) },
		"a link for .new":    func(_, path string) error { return os.Symlink(victim, path+".new") },
		"a pipe":             func(_, path string) error { return syscall.Mkfifo(path, 0o600) },
		"a pipe for .new":    func(_, path string) error { return syscall.Mkfifo(path+".new", 0o600) },
		"a folder":           func(_, path string) error { return os.MkdirAll(filepath.Join(path, "full"), 0o700) },
		"a link as folder":   func(dir, _ string) error { return errors.Join(os.Remove(dir), os.Symlink(outside, dir)) },
		"a pipe as folder":   func(dir, _ string) error { return errors.Join(os.Remove(dir), syscall.Mkfifo(dir, 0o600)) },
		"a loop as a folder": func(dir, _ string) error { return errors.Join(os.Remove(dir), os.Symlink("work", dir)) },
	} {
		t.Run(what, func(t *testing.T) {
			if err := os.WriteFile(victim, []byte("ours"), 0o600); err != nil {
				t.Fatal(err)
			}
			folder := t.TempDir()
			dir := filepath.Join(folder, "work")
			path := filepath.Join(dir, "file")
			if err := errors.Join(os.WriteFile(filepath.Join(folder, "other"), nil, 0o600), os.Mkdir(dir, 0o700),
				put(dir, path)); err != nil {
				t.Fatal(err)
			}

			if root, err := OpenFolder(folder, path); err == nil {
				root.Close()
				if what != "a folder" {
					t.Error("it was opened as a folder")
				}
			}
			f, _, err := Open(folder, path)
			if !errors.Is(err, ErrIrregular) && !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("open: %v, %v", f, err)
			}
			if f, err := Create(folder, path, 0o600); err == nil { // nothing was there
				if _, err := f.WriteString("new"); errors.Join(err, f.Close()) != nil {
					t.Error(err)
				}
			}
			err = Write(folder, path, []byte("new"), 0o600)
			if text, rerr := os.ReadFile(victim); rerr != nil || string(text) != "ours" {
				t.Errorf("the file outside has %q, %v", text, rerr)
			}
			if err != nil { // the folder itself is no folder
				return
			}
			f, info, err := Open(folder, path)
			if err != nil || info.Size() != 3 {
				t.Fatalf("after the write: %v", err)
			}
			defer f.Close()
			if text, err := io.ReadAll(f); err != nil || string(text) != "new" {
				t.Errorf("read %q, %v", text, err)
			}
		})
	}
}
