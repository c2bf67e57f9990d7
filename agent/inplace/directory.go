package inplace

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file is about the directory in which a job runs; see definition.InPlace.

// CheckDirectory fails if no job can start in a directory. Slurm would start such a job in /tmp.
func CheckDirectory(dir string) error {
	_, _ = currentInfo(filepath.Dir(dir)) // NFS also remembers that a file is absent
	if !filepath.IsAbs(dir) || !isFolder(dir) {
		return fmt.Errorf("there is no directory %s", dir)
	}
	if err := unix.Access(dir, unix.X_OK); err != nil {
		return fmt.Errorf("the directory %s: %w", dir, err)
	}
	return nil
}

// Answer answers a question about a Directory or a Script, whose signature has been checked.
func (n *Numbers) Answer(site string, q siteapi.FileQuestion) siteapi.FileAnswer {
	a := siteapi.FileAnswer{ID: q.ID}
	var err error
	if q.Script != "" {
		a.Script, err = readScript(WithHome(site, q.Script))
	} else {
		err = CheckDirectory(WithHome(site, q.Directory))
	}

	if err == nil {
		err = n.locked(func() error {
			a.Store = n.id()
			a.Proof = n.proof(definition.Receipt{Question: q.ID, Path: q.Script, SHA256: filelist.Hash(a.Script)})
			return nil
		})
	}
	if err != nil {
		return siteapi.FileAnswer{ID: q.ID, Problem: err.Error()}
	}
	return a
}

func readScript(p string) ([]byte, error) {
	const most = 1 << 20
	_, _ = currentInfo(filepath.Dir(p))
	info, err := currentInfo(p)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return nil, nil
	}

	f, err := os.Open(p)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}

// PutEdits delivers the files of --with from a directory, and returns the directory for the files that they replace. A
// file that is there already keeps its time, so that make sees no change.
func (f *Folder) PutEdits(ctx context.Context, from string, files script.Folder, private []string) (backups string, _ error) {
	var edits []*delivery.File
	var same []string
	for _, file := range files {
		target := filepath.Join(f.Dir, file.Path)
		info, err := os.Lstat(target)
		switch {
		case filelist.IsFolder(file.Path):
			edits = append(edits, Output(file.Path, filepath.Join(from, file.Path), 0, time.Time{}))
		case delivery.Hash(ctx, target) == file.SHA256:
			same = append(same, file.Path)
		case err == nil && (!info.Mode().IsRegular() || info.Mode()&0o200 == 0):
			return "", fmt.Errorf("%s is a symbolic link, a directory or read-only", target)
		default:
			edits = append(edits, Output(file.Path, filepath.Join(from, file.Path), file.Size, time.Time{}))
		}
	}

	if err := f.adaptModes(files, private); err != nil {
		return "", err
	}
	d, report, err := f.Deliver(ctx, edits, same...)
	if beside := report.Paths[delivery.BesideProtected]; beside != nil {
		return "", fmt.Errorf("a symbolic link, directory or read-only file is in the way of %s", beside[0])
	}
	return d.BackupDir(), err
}

// adaptModes makes the existing files private or executable if their new versions are. A replaced file keeps its mode.
func (f *Folder) adaptModes(files script.Folder, private []string) error {
	for _, file := range files {
		target := filepath.Join(f.Dir, file.Path)
		info, err := os.Lstat(target)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}

		mode := info.Mode()
		if _, isPrivate := slices.BinarySearch(private, file.Path); isPrivate {
			mode &^= 0o077
		}
		if file.Executable {
			mode |= 0o100
		}
		if mode == info.Mode() {
			continue
		}
		if err := os.Chmod(target, mode); err != nil {
			return err
		}
	}
	return nil
}
