package backupstore

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"consort/shared/atomicfile"
	"consort/shared/backupfile"
	"consort/shared/filelock"
	"consort/shared/ids"
)

// Incremental describes a backup into a folder.
type Incremental struct {
	Folder     string // created if it is missing
	Recipients Recipients
	Keep       int // how many backups stay in the folder; 0: all
	// Progress gets the bytes of the new files that were saved so far, and of all new files.
	Progress func(done, total int64)
}

// Saved describes a backup that was saved.
type Saved struct {
	backupfile.Summary
	Path     string `json:"path"`
	NewFiles int    `json:"newFiles"` // that were copied
	NewBytes int64  `json:"newBytes"`
	Deleted  int    `json:"deleted"` // older backups
}

// saver saves one incremental backup.
type saver struct {
	Incremental
	Saved
	from        Source
	dir         folder
	all, absent []backupfile.File
}

// Save saves the state, and the files that the folder lacks. If it fails, the next one need not copy these again.
func (in Incremental) Save(ctx context.Context, from Source) (Saved, error) {
	s := &saver{Incremental: in, from: from, dir: folder(in.Folder)}
	if err := os.MkdirAll(in.Folder, 0o700); err != nil {
		return Saved{}, err
	}
	lock, err := os.OpenFile(s.dir.path(lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return Saved{}, err
	}
	defer filelock.Close(lock)
	if !filelock.Try(lock) {
		return Saved{}, fmt.Errorf("another backup is being saved in %s", in.Folder)
	}

	state := s.dir.path(".state.tmp")
	defer os.Remove(state)
	if err := from.BackupState(ctx, func(r io.Reader) error { return s.saveState(r, state) }); err != nil {
		return Saved{}, err
	}
	of := s.Time
	defer backupfile.ReportRunning(ctx, func(ctx context.Context) error { return from.HoldBackup(ctx, of) })()
	if err := s.saveFiles(ctx); err != nil {
		return Saved{}, err
	}
	name := s.dir.path(s.Time.UTC().Format(nameLayout))
	if err := s.saveList(name + listEnding); err != nil {
		return Saved{}, err
	}
	s.Path = name + backupEnding
	if err := errors.Join(os.Rename(state, s.Path), atomicfile.SyncDir(in.Folder)); err != nil {
		return Saved{}, err
	}

	if err := from.RecordBackup(ctx, s.Summary); err != nil {
		return s.Saved, fmt.Errorf("%s was saved, but the cluster could not record the backup: %w", s.Path, err)
	}
	if in.Keep > 0 {
		if s.Deleted, err = s.dir.keepOnly(in.Keep, name); err != nil {
			return s.Saved, fmt.Errorf("%s was saved, but older backups could not be deleted: %w", s.Path, err)
		}
	}
	return s.Saved, nil
}

// saveState writes the backup without its files, and finds those that the folder lacks.
func (s *saver) saveState(from io.Reader, path string) error {
	var start bytes.Buffer // nothing is written before the folder is known to be the right one
	copied := &struct{ io.Writer }{&start}
	r, err := backupfile.NewReader(io.TeeReader(from, copied))
	if err != nil {
		return err
	}
	if err := s.dir.claim(settings{r.Header.Cluster, s.Recipients.texts}); err != nil {
		return err
	}
	if err := errors.Join(s.dir.makeSubfolders(), s.dir.removeFiles(s.dir.isUnfinished)); err != nil {
		return err
	}
	return s.Recipients.write(path, func(w io.Writer) (err error) {
		if _, err := start.WriteTo(w); err != nil {
			return err
		}
		copied.Writer = w
		s.Summary, err = r.ListedFiles(func(f backupfile.File) error {
			s.all = append(s.all, f)
			if has, err := s.has(f); err != nil || has {
				return err
			}
			s.absent = append(s.absent, f)
			return nil
		})
		if err == nil {
			_, err = io.Copy(w, from) // the zeros at the end of an archive
		}
		return err
	})
}

func (s *saver) has(f backupfile.File) (bool, error) {
	info, err := os.Stat(s.dir.pathOf(f.SHA256))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && info.Size() >= f.Size, err // encryption adds bytes
}

func (s *saver) saveFiles(ctx context.Context) error {
	var total int64
	for _, f := range s.absent {
		total += f.Size
	}
	save := func(sum string, size int64, content io.Reader) error {
		if !ids.ValidSHA256(sum) {
			return fmt.Errorf("%w: it contains the unexpected file %.100q", backupfile.ErrDamaged, sum)
		}
		err := s.Recipients.write(s.dir.pathOf(sum), func(w io.Writer) error {
			return backupfile.CopyFile(w, content, backupfile.File{SHA256: sum, Size: size})
		})
		if err == nil {
			s.NewFiles, s.NewBytes = s.NewFiles+1, s.NewBytes+size
			s.Progress(s.NewBytes, total)
		}
		return err
	}
	for files := range slices.Chunk(s.absent, backupfile.MaxAskedFiles) {
		sums := make([]string, len(files))
		for i, f := range files {
			sums[i] = f.SHA256
		}
		err := s.from.BackupFiles(ctx, sums, func(archive io.Reader) error {
			r, err := backupfile.NewReader(archive)
			if err != nil {
				return err
			}
			got, err := r.Files(save)
			s.Missing += got.Missing
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// saveList lists the files of the backup that the folder has. Others were deleted meanwhile, or are missing.
func (s *saver) saveList(path string) error {
	lacking := fileSet{}
	for _, f := range s.absent {
		if has, err := s.has(f); err != nil {
			return err
		} else if !has {
			lacking[keyOf(f.SHA256)] = struct{}{}
			s.Files, s.Bytes = s.Files-1, s.Bytes-f.Size
		}
	}
	return atomicfile.WriteWith(path, 0o600, func(w io.Writer) error {
		lines := bufio.NewWriter(w)
		for _, f := range s.all {
			if !lacking.has(f.SHA256) {
				lines.WriteString(f.Line()) // Flush has its error
			}
		}
		return lines.Flush()
	})
}
