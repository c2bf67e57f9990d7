package delivery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"consort/shared/script"
)

// BackupDir returns the directory for everything that this delivery replaces or removes.
func (d *Delivery) BackupDir() string { return filepath.Join(d.backupBase(), ReplacedDir, d.Job) }

// backupBase is the directory that BackupDir mirrors. The directory of a row has only the files of its job.
func (d *Delivery) backupBase() string {
	if d.Row != nil {
		return filepath.Dir(d.Dir)
	}
	return d.Dir
}

// Notes in the staging directory, which let a repetition continue the backup of an interrupted delivery.
const (
	backupNote  = "backup"  // has the name of backupRoot below BackupDir
	clearedNote = "cleared" // the old datasets are in the backup, so the datasets here can already have new files
)

// backupRoot returns the directory for this delivery's backups. If an earlier delivery of the job has left backups, the
// new ones get a subdirectory. Otherwise, two versions of a dataset or a database could mix there.
func (r *run) backupRoot() (string, error) {
	if r.backups != "" {
		return r.backups, nil
	}
	note := filepath.Join(r.staging(), backupNote)
	if name, _ := os.ReadFile(note); filepath.IsLocal(string(name)) { // most deliveries have no note
		r.backups = filepath.Join(r.BackupDir(), string(name))
		return r.backups, nil
	}

	name := "."
	for n := 2; r.look(filepath.Join(r.BackupDir(), name)) != nil; n++ {
		name = "repeat-" + strconv.Itoa(n)
	}
	if err := os.WriteFile(note, []byte(name), 0o666); err != nil {
		return "", err
	}
	r.backups = filepath.Join(r.BackupDir(), name)
	return r.backups, nil
}

func (r *run) noteCleared() error {
	if len(r.datasets) == 0 {
		return nil
	}
	return os.WriteFile(filepath.Join(r.staging(), clearedNote), nil, 0o666)
}

func (r *run) wasCleared() bool { return r.look(filepath.Join(r.staging(), clearedNote)) != nil }

// backUp moves a file, a link or a directory to the backup.
func (r *run) backUp(path string, outcome Outcome) error {
	to, err := r.backupPath(path)
	if err == nil {
		err = moveTree(path, to)
	}
	if hasVanished(path, err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("keep the previous %s: %w", path, err)
	}
	r.tell(outcome, to)
	return nil
}

func (r *run) copyToBackup(path string) error {
	to, err := r.backupPath(path)
	if err == nil {
		err = copyFile(path, to, renameIfFree)
	}
	if hasVanished(path, err) {
		return nil
	}
	return err
}

// backupPath returns a free path in the backup, and creates its directories.
func (r *run) backupPath(path string) (string, error) {
	below, err := filepath.Rel(r.backupBase(), path)
	if err != nil {
		return "", err
	}
	to, err := r.backupRoot()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(to, 0o777); err != nil {
		return "", err
	}
	if ignore := filepath.Join(r.BackupDir(), "..", ".gitignore"); r.look(ignore) == nil {
		_ = os.WriteFile(ignore, []byte("*\n"), 0o666) // without it, git only lists more files
	}

	original := r.backupBase()
	for name := range strings.SplitSeq(filepath.Dir(below), string(filepath.Separator)) {
		original = filepath.Join(original, name)
		if name == ".." {
			name = script.OutsideDir
		}
		if to, err = mirrorDir(original, filepath.Join(to, name)); err != nil {
			return "", err
		}
	}

	for n := 1; ; n++ {
		if free := numbered(filepath.Join(to, filepath.Base(path)), "", n); r.look(free) == nil {
			return free, nil
		}
	}
}

// mirrorDir returns a directory of the backup that is as private as the original one.
func mirrorDir(original, wanted string) (string, error) {
	info, err := os.Stat(original)
	if err != nil {
		return "", err
	}
	for n := 1; ; n++ {
		dir := numbered(wanted, "", n)
		err := os.Mkdir(dir, info.Mode().Perm()|0o700)
		if !errors.Is(err, fs.ErrExist) {
			return dir, err
		}
		if there, err := os.Lstat(dir); err != nil || there.IsDir() {
			return dir, err
		}
	}
}
