package inplace

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/delivery"
	"consort/shared/filelist"
)

// Folder is where a job leaves its outputs.
type Folder struct {
	Dir, Job string
	Sweep    string // of a row, whose folder belongs to its job alone
	Modes    *Modes
	// Removed has the SHA-256 of files that the job has removed. Deliver moves them to the backup if they are unchanged.
	Removed map[string]string
}

// Check makes the folder, and fails if the job could not leave anything there.
func (f *Folder) Check() error {
	made := newDirs{}
	made.add(f.Dir, "")
	if err := os.MkdirAll(f.Dir, 0o777); err != nil {
		return err
	}
	made.apply(f.Modes)

	if err := unix.Access(f.Dir, unix.W_OK); err != nil {
		return err
	}
	if f.Sweep != "" {
		return f.row().Check(f.Dir)
	}
	return nil
}

func (f *Folder) row() *delivery.Row { return &delivery.Row{Sweep: f.Sweep, IsAtSite: true} }

// Output describes a file or an empty directory of a job for Deliver. name is below the Folder, and original is absolute.
func Output(name, original string, size int64, modified time.Time) *delivery.File {
	return &delivery.File{Path: name, Size: size, Modified: modified, Source: original}
}

// Deliver puts outputs into the folder; the name of a directory ends with "/". The originals stay, so that an agent can
// repeat it after a restart. For others, see delivery.Delivery.
func (f *Folder) Deliver(ctx context.Context, outputs []*delivery.File, others ...string) (*delivery.Delivery, delivery.Report, error) {
	d := &delivery.Delivery{Job: f.Job, Dir: f.Dir, Others: others, Durable: true}
	d.Removed = slices.Collect(maps.Keys(f.Removed))
	d.Received = func(p string) delivery.Given {
		return delivery.Given{SHA256: f.Removed[p], IsRemovable: f.Removed[p] != ""}
	}
	d.Hash = func(file *delivery.File) string { return delivery.Hash(ctx, file.Source.(string)) }
	d.Fetch = func(staging string, files []*delivery.File) error { return f.stageAll(ctx, staging, files) }
	if f.Sweep != "" {
		d.Row = f.row()
	}

	made := newDirs{}
	made.add(filepath.Dir(d.BackupDir()), "")
	for _, o := range outputs {
		local, original := filepath.Join(f.Dir, o.Path), o.Source.(string)
		if filelist.IsFolder(o.Path) {
			d.Folders = append(d.Folders, path.Clean(o.Path))
			made.add(local, original)
		} else {
			d.Files = append(d.Files, o)
			made.add(filepath.Dir(local), filepath.Dir(original))
		}
	}

	report, err := d.Run(ctx)
	made.apply(f.Modes)
	return d, report, err
}

func (f *Folder) stageAll(ctx context.Context, staging string, files []*delivery.File) error {
	for _, file := range files {
		original, staged := file.Source.(string), filepath.Join(staging, file.Staged)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := stage(original, staged); err != nil {
			return err
		}
		f.Modes.apply(staged, original)
	}
	return nil
}

func stage(original, staged string) error {
	if err := os.RemoveAll(staged); err != nil {
		return err
	}
	if mayLink(original, filepath.Dir(staged)) && os.Link(original, staged) == nil {
		return nil
	}

	from, err := os.Open(original)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	to, err := os.OpenFile(staged, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666|info.Mode()&0o111)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Sync(), to.Close())
}

// mayLink reports whether a file has the group that it would get in a folder, and is not private to its job.
func mayLink(file, dir string) bool {
	if hasDefaultACL(dir) { // only a new file inherits it
		return false
	}
	var a, b unix.Stat_t
	return unix.Lstat(file, &a) == nil && unix.Stat(dir, &b) == nil && a.Gid == b.Gid && a.Mode&0o040 != 0
}
