// Package backupstore keeps backups on the operator's disk: as one file, or in a folder whose backups share their
// stored files. Both can be encrypted with age. Package backupfile has the format of a backup.
//
//	folder.json              the cluster, and the recipients of the encryption
//	TIME.backup              the keys and the state at one moment, in backupfile.FormatListed
//	TIME.files               the files that were saved for it. Not encrypted, so that no key is needed to delete files
//	files/ab/<SHA-256>       a stored file
//	lock                     locked while a backup is saved
package backupstore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"consort/shared/backupfile"
)

// Source is a cluster.
type Source interface {
	Backup(ctx context.Context, w io.Writer) (backupfile.Summary, error)
	BackupState(ctx context.Context, read func(io.Reader) error) error
	BackupFiles(ctx context.Context, sums []string, read func(io.Reader) error) error
	HoldBackup(ctx context.Context, of time.Time) error
	RecordBackup(ctx context.Context, s backupfile.Summary) error
}

// SaveFile saves a whole backup in a new file.
func SaveFile(ctx context.Context, from Source, path string, to Recipients) (s backupfile.Summary, err error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) { // an older backup may have a file that is lost now
		return s, fmt.Errorf("%s exists, or cannot be created; choose another name", path)
	}
	err = to.write(path, func(w io.Writer) (err error) {
		s, err = from.Backup(ctx, w)
		return err
	})
	return s, err
}

// Backup is a saved backup that is open for reading: first State, then Files.
type Backup struct {
	*backupfile.Reader
	Path string
	// Unreadable is called for each listed file that the folder lacks, or that is damaged. It counts as missing.
	Unreadable func(*FileError)

	file io.Closer
	keys Identities
}

// Open opens a backup, or the newest one in a folder.
func Open(path string, keys Identities) (*Backup, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		names, err := folder(path).backups()
		if err != nil {
			return nil, err
		}
		if len(names) == 0 {
			return nil, fmt.Errorf("the directory %s has no complete backup", path)
		}
		path = names[len(names)-1] + backupEnding
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	b := &Backup{Path: path, Unreadable: func(*FileError) {}, file: f, keys: keys}
	buffered := bufio.NewReader(f)
	plain := io.Reader(buffered)
	if isEncrypted(buffered) {
		plain, err = keys.decrypt(buffered)
	}
	if err == nil {
		b.Reader, err = backupfile.NewReader(plain)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// Close closes the file.
func (b *Backup) Close() error { return b.file.Close() }

// Files calls save for each stored file, and checks the backup. If a listed file is damaged, its content ends with an
// error, which save must return.
func (b *Backup) Files(save func(sum string, size int64, content io.Reader) error) (backupfile.Summary, error) {
	if b.Header.Format == backupfile.FormatWhole {
		return b.Reader.Files(save)
	}
	dir := folder(filepath.Dir(b.Path))
	settings, err := dir.settings()
	if err != nil {
		return backupfile.Summary{}, fmt.Errorf("an incremental backup must stay in the directory that holds its "+
			"files: %w", err)
	}
	var lost backupfile.Summary
	s, err := b.ListedFiles(func(f backupfile.File) error {
		content := &savedFile{path: dir.pathOf(f.SHA256), want: f, isEncrypted: len(settings.Recipients) > 0, keys: b.keys}
		defer content.close()
		err := save(f.SHA256, f.Size, content)
		if content.err == nil {
			return err
		}
		lost.Files, lost.Bytes = lost.Files+1, lost.Bytes+f.Size
		b.Unreadable(&FileError{f, content.path, content.err})
		return nil
	})
	s.Files, s.Bytes, s.Missing = s.Files-lost.Files, s.Bytes-lost.Bytes, lost.Files
	return s, err
}

// Check reads a whole backup. It calls damaged for each file that was saved for it, and cannot be read any more. The
// summary counts these as missing, and those that could not be saved.
func (b *Backup) Check(ctx context.Context, damaged func(error)) (backupfile.Summary, error) {
	saved := fileSet{}
	if b.Header.Format == backupfile.FormatListed {
		if err := saved.addList(b.Path[:len(b.Path)-len(filepath.Ext(b.Path))] + listEnding); err != nil {
			return backupfile.Summary{}, err
		}
	}
	b.Unreadable = func(err *FileError) {
		if saved.has(err.SHA256) {
			damaged(err)
		}
	}
	return b.Files(func(_ string, _ int64, content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return cmp.Or(ctx.Err(), err)
	})
}
