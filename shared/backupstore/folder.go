package backupstore

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/backupfile"
	"consort/shared/ids"
)

const (
	settingsFile = "folder.json"
	lockFile     = "lock"
	backupEnding = ".backup"
	listEnding   = ".files"
	nameLayout   = "2006-01-02T150405.000Z"
)

// folder is the path of a folder with incremental backups.
type folder string

// settings are the same for all backups of a folder, because these share files.
type settings struct {
	Cluster    string   `json:"cluster"`
	Recipients []string `json:"recipients"`
}

func (dir folder) path(names ...string) string {
	return filepath.Join(append([]string{string(dir)}, names...)...)
}

func (dir folder) pathOf(sum string) string { return dir.path("files", sum[:2], sum) }

func (dir folder) settings() (s settings, err error) {
	text, err := os.ReadFile(dir.path(settingsFile))
	if err == nil && json.Unmarshal(text, &s) != nil {
		err = fmt.Errorf("%s is damaged", dir.path(settingsFile))
	}
	return s, err
}

// claim makes an empty folder one for backups, or checks that it has the same settings.
func (dir folder) claim(want settings) error {
	has, err := dir.settings()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return dir.begin(want)
	case err != nil:
		return err
	case has.Cluster != want.Cluster:
		return fmt.Errorf("%s contains the backups of another cluster; choose another directory", dir)
	case len(has.Recipients) == 0 && len(want.Recipients) > 0:
		return fmt.Errorf("the backups in %s are not encrypted; choose a new directory", dir)
	case !slices.Equal(has.Recipients, want.Recipients):
		return fmt.Errorf("the backups in %s are encrypted to %s; give the same keys, or choose a new directory", dir,
			strings.Join(has.Recipients, " and "))
	}
	return nil
}

func (dir folder) begin(s settings) error {
	entries, err := os.ReadDir(string(dir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); name != lockFile && name != "lost+found" && !isTemporary(name) {
			return fmt.Errorf("%s contains other files and no %s; choose an empty directory", dir, settingsFile)
		}
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Write(dir.path(settingsFile), text, 0o600)
}

// makeSubfolders makes the folders for stored files.
func (dir folder) makeSubfolders() error {
	for i := range 256 {
		if err := os.MkdirAll(dir.path("files", fmt.Sprintf("%02x", i)), 0o700); err != nil {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(dir.path("files")), atomicfile.SyncDir(string(dir)))
}

// isUnfinished reports whether an interrupted backup has left a file.
func (dir folder) isUnfinished(name string) bool {
	if stamp, isList := strings.CutSuffix(name, listEnding); isList {
		_, badTime := time.Parse(nameLayout, stamp)
		_, err := os.Stat(dir.path(stamp + backupEnding))
		return badTime == nil && errors.Is(err, fs.ErrNotExist)
	}
	return isTemporary(name)
}

// isTemporary reports whether a name belongs to a file whose writing has not ended.
func isTemporary(name string) bool {
	return strings.HasPrefix(name, ".") && strings.HasSuffix(name, ".tmp")
}

// backups returns the paths of the complete backups without their ending, oldest first.
func (dir folder) backups() (names []string, err error) {
	entries, err := os.ReadDir(string(dir))
	for _, e := range entries {
		name, isBackup := strings.CutSuffix(e.Name(), backupEnding)
		if _, err := time.Parse(nameLayout, name); isBackup && err == nil {
			names = append(names, dir.path(name))
		}
	}
	return names, err
}

// fileSet has SHA-256 as bytes, because there can be millions.
type fileSet map[[sha256.Size]byte]struct{}

func keyOf(sum string) (key [sha256.Size]byte) {
	_, _ = hex.Decode(key[:], []byte(sum)) // it was checked
	return key
}

func (s fileSet) has(sum string) bool {
	_, has := s[keyOf(sum)]
	return has
}

func (s fileSet) addList(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	err = backupfile.ReadList(f, func(f backupfile.File) error {
		s[keyOf(f.SHA256)] = struct{}{}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// keepOnly deletes the older backups, and the files that only they had. It always keeps newest.
func (dir folder) keepOnly(count int, newest string) (deleted int, err error) {
	names, err := dir.backups()
	if err != nil {
		return 0, err
	}
	names = append(slices.DeleteFunc(names, func(name string) bool { return name == newest }), newest) // clocks go back
	old, kept := names[:max(0, len(names)-count)], names[max(0, len(names)-count):]
	needed := fileSet{}
	for _, name := range kept {
		if err := needed.addList(name + listEnding); err != nil {
			return 0, err
		}
	}
	for _, name := range old {
		if err := os.Remove(name + backupEnding); err != nil {
			return 0, err
		}
		os.Remove(name + listEnding) // it has no meaning any more
	}
	if err := atomicfile.SyncDir(string(dir)); err != nil { // no backup comes back without its files
		return 0, err
	}
	return len(old), dir.removeFiles(func(name string) bool { return ids.ValidSHA256(name) && !needed.has(name) })
}

// removeFiles removes the files with some names, in the folder and below "files". Both can be symbolic links.
func (dir folder) removeFiles(isUnused func(name string) bool) error {
	remove := func(path string, isDeep bool) error {
		top := path + string(filepath.Separator) // makes WalkDir follow a link
		return filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
			switch {
			case e != nil && e.IsDir() && path != top && (!isDeep || e.Name() == "lost+found"):
				return fs.SkipDir
			case err != nil || e.IsDir() || !isUnused(e.Name()):
				return err
			}
			return os.Remove(path)
		})
	}
	return errors.Join(remove(string(dir), false), remove(dir.path("files"), true))
}
