package replica

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/shared/atomicfile"
	"consort/shared/filelock"
)

// FormatVersion is the version of the data folder's layout. It grows with each change after which an older
// program cannot use the folder. Released versions must stay readable, so raising it needs a migration.
const FormatVersion = 7

var (
	// ErrLocked means that another process uses the data folder.
	ErrLocked = errors.New("data directory is in use by another process")
	// ErrForeign means that the data folder belongs to another cluster or node, or contains other files.
	ErrForeign = errors.New("data directory belongs to another node or cluster, or contains other files")
	// ErrNewer means that the data folder was written by a newer version of the program.
	ErrNewer = errors.New("data directory was written by a newer version of consort")
	// ErrOlder means that the data folder was written by a version before the first release.
	ErrOlder = errors.New("data directory was written by an older version of consort")
	// ErrCorrupt means that the data folder's FORMAT file, or an entry of its log, cannot be read.
	ErrCorrupt = errors.New("data directory is corrupt")
)

// Identity names the node to which a data folder belongs.
type Identity struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Joined  bool   `json:"joined,omitempty"` // the node joined an existing cluster, so it must never begin a new log
	// Unfinished names a change of the whole folder that has begun. No node may start until it is complete.
	Unfinished string `json:"unfinished,omitempty"`
}

// format is the content of a FORMAT file.
type format struct {
	Format int `json:"format"`
	Identity
}

// DirLock is the lock of a data folder.
type DirLock struct {
	lock  *os.File
	isNew bool // the folder was empty
}

// LockDir locks a data folder until Release or the end of the process. In a new or empty directory it writes a
// FORMAT file with the identity. An existing one must have the same identity. After an error the directory is
// unchanged.
func LockDir(dir string, id Identity) (*DirLock, error) {
	if id.Cluster == "" || id.Node == "" {
		return nil, errors.New("lock the data directory: the ids of the cluster and the node are required")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	entries, err := os.ReadDir(dir) // before the lock file is created
	if err != nil {
		return nil, fmt.Errorf("read the data directory: %w", err)
	}
	if !isUnused(entries) && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == "FORMAT" }) {
		return nil, fmt.Errorf("%w: %s is not empty and has no FORMAT file; choose an empty directory, or restore "+
			"the file from a backup", ErrForeign, dir)
	}
	lock, err := openLock(dir)
	if err != nil {
		return nil, err
	}
	if err := checkFormat(dir, id); err != nil {
		filelock.Close(lock)
		return nil, err
	}
	return &DirLock{lock, isUnused(entries)}, nil
}

// Abandon removes the identity again, if LockDir has written it.
func (c *DirLock) Abandon() error {
	if !c.isNew {
		return nil
	}
	return os.Remove(filepath.Join(filepath.Dir(c.lock.Name()), "FORMAT"))
}

// SetIdentity replaces the identity, atomically.
func (c *DirLock) SetIdentity(id Identity) error {
	return writeFormat(filepath.Join(filepath.Dir(c.lock.Name()), "FORMAT"), id)
}

// Release unlocks the directory. It may be called again.
func (c *DirLock) Release() error {
	if err := filelock.Close(c.lock); err != nil && !errors.Is(err, os.ErrClosed) {
		return fmt.Errorf("unlock the data directory: %w", err)
	}
	return nil
}

func openLock(dir string) (*os.File, error) {
	f, err := filelock.Open(filepath.Join(dir, "LOCK"), os.O_RDWR|os.O_CREATE)
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("%w: %s; stop that process or choose another directory", ErrLocked, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	return f, nil
}

// isUnused reports whether a directory is empty, except for a lock file of a start that failed early, and for what a new
// file system has.
func isUnused(entries []os.DirEntry) bool {
	return !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "LOCK" && e.Name() != "lost+found" })
}

// checkFormat checks the identity in the FORMAT file, or writes the file if there is none.
func checkFormat(dir string, id Identity) error {
	path := filepath.Join(dir, "FORMAT")
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return writeFormat(path, id)
	}
	if err != nil {
		return fmt.Errorf("read the format of the data directory: %w", err)
	}
	got, err := parseFormat(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if got.Identity != id {
		return fmt.Errorf("%w: %s belongs to node %q of cluster %q, but this is node %q of cluster %q; "+
			"choose another directory or correct the configuration",
			ErrForeign, dir, got.Node, got.Cluster, id.Node, id.Cluster)
	}
	return nil
}

// ReadIdentity returns the identity in the FORMAT file. The error matches fs.ErrNotExist if the directory has none.
func ReadIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, "FORMAT")
	data, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, fmt.Errorf("read the format of the data directory: %w", err)
	}
	f, err := parseFormat(data)
	if err != nil {
		return Identity{}, fmt.Errorf("%s: %w", path, err)
	}
	return f.Identity, nil
}

func writeFormat(path string, id Identity) error {
	data, err := json.MarshalIndent(format{FormatVersion, id}, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the format of the data directory: %w", err)
	}
	return atomicfile.Write(path, append(data, '\n'), 0o600)
}

func parseFormat(data []byte) (format, error) {
	var version struct{ Format int }
	if err := json.Unmarshal(data, &version); err != nil || version.Format < 1 {
		return format{}, fmt.Errorf("%w: the file FORMAT is malformed; restore it from a backup", ErrCorrupt)
	}
	if version.Format > FormatVersion {
		return format{}, fmt.Errorf("%w: the directory has format %d, but this program reads only up to %d; "+
			"upgrade consort",
			ErrNewer, version.Format, FormatVersion)
	}
	if version.Format < FormatVersion {
		return format{}, fmt.Errorf("%w: the directory has format %d, but this program reads only %d; use the "+
			"earlier version of consort, or choose an empty directory", ErrOlder, version.Format, FormatVersion)
	}
	var f format
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil || f.Cluster == "" || f.Node == "" {
		return format{}, fmt.Errorf("%w: the file FORMAT is not valid for format %d; restore it from a backup",
			ErrCorrupt, version.Format)
	}
	return f, nil
}
