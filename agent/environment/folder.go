package environment

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
)

// ErrInUse means that an environment cannot be removed.
var ErrInUse = errors.New("jobs are using it or waiting for it")

// ErrIsBase is the ErrInUse of a layer.
var ErrIsBase = fmt.Errorf("other environments are built on it%.0w", ErrInUse)

// Changed is the state of an environment whose files are not those that were installed. See siteapi for the others.
const Changed = "changed"

// Installation is the record of one installation of an environment, or of one of its layers.
type Installation struct {
	Name string    `json:"-"`
	Used time.Time `json:"-"` // of a failed one: when it failed

	ID    string `json:"id"`
	Code  string `json:"code"` // name@version of the code that needed it first
	State string `json:"state"`
	Bytes int64  `json:"bytes"` // without its layers; while it is installed, an estimate with the new ones
	Files int64  `json:"files"`

	Author string   `json:"author,omitempty"` // see Request; empty: it shares no file, and serves all authors
	Base   string   `json:"base,omitempty"`   // the layer with its conda packages; empty: it has no layers
	Wheels []string `json:"wheels,omitempty"` // a layer for each package of pip, in the order of the lock
	New    []string `json:"new,omitempty"`    // those of its layers that it is installing

	// For a layer: its text files that lead to the programs or modules of the prefix ProgramsOf, as a line "#!" does.
	Programs   []string `json:"programs,omitempty"`
	ProgramsOf string   `json:"programsOf,omitempty"`

	Job     string    `json:"job,omitempty"` // names its batch job, which may have been submitted
	Began   time.Time `json:"began"`
	Stamp   string    `json:"stamp,omitempty"`   // see survey
	Problem string    `json:"problem,omitempty"` // of a failure
	Log     string    `json:"log,omitempty"`     // of a failure
	Policy  string    `json:"policy,omitempty"`  // see Request.policy; a failure holds only for it

	CachesUntil int64 `json:"cachesUntil,omitempty"` // see survey

	IsOfBuild bool `json:"ofBuild,omitempty"` // see Failure
}

// Folder has the environments of one site.
type Folder struct {
	Dir  string // absolute, without links
	Work string // the site's work folder
}

// linkName is the path of the link in an attempt's folder.
const linkName = "own/packages"

// wheelMark begins the name of a wheel's layer.
const wheelMark = "w"

var validName = lazyregexp.New(`^` + wheelMark + `?[0-9a-f]{8}-[0-9a-z]{6}$`)

func isWheel(name string) bool { return strings.HasPrefix(name, wheelMark) }

func isEnvironment(name string) bool { return !isWheel(name) }

func anyName(string) bool { return true }

func (f Folder) dir(name string) string    { return filepath.Join(f.Dir, name) }
func (f Folder) record(name string) string { return f.dir(name) + ".json" }
func (f Folder) jobDir(name string) string { return filepath.Join(f.Work, "install-"+name) }

// List returns the environments whose names have a prefix, the one that was unused for longest first. Bases are among
// them, and the layers of wheels are not.
func (f Folder) List(prefix string) ([]Installation, error) {
	return f.list(func(name string) bool { return isEnvironment(name) && strings.HasPrefix(name, prefix) })
}

func (f Folder) list(isWanted func(name string) bool) (all []Installation, err error) {
	entries, err := os.ReadDir(f.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		name, isRecord := strings.CutSuffix(entry.Name(), ".json")
		if !isRecord || !validName.MatchString(name) || !isWanted(name) {
			continue
		}
		if in, err := f.read(name); err == nil {
			all = append(all, in)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b Installation) int { return a.Used.Compare(b.Used) })
	return all, err
}

// read takes a damaged record for that of a changed environment. Without a sandbox, jobs can write it.
func (f Folder) read(name string) (Installation, error) {
	damaged := Installation{Name: name, State: Changed}
	file, info, err := jobfile.Open(f.Dir, f.record(name))
	if errors.Is(err, jobfile.ErrIrregular) {
		return damaged, nil
	} else if err != nil {
		return damaged, err
	}
	defer file.Close()
	in := Installation{Name: name, Used: info.ModTime()}
	text, err := io.ReadAll(io.LimitReader(file, 8*maxLog))
	if err != nil || json.Unmarshal(text, &in) != nil || len(in.ID+in.State) > 50 || !in.hasValidLayers() {
		return damaged, err
	}
	return in, nil
}

func (f Folder) save(in *Installation) error {
	text, _ := json.Marshal(in) // it has only plain values
	return atomicfile.Write(f.record(in.Name), text, 0o600)
}

// link marks an installation as used by the attempt in a folder.
func (f Folder) link(attempt, name string) error {
	root, err := jobfile.OpenFolder(attempt, attempt)
	if err != nil {
		return err
	}
	defer root.Close()
	return errors.Join(root.RemoveAll(linkName), root.Symlink(f.dir(name), linkName))
}

// Release ends the use by an attempt. Removing its folder does the same.
func Release(attempt string) {
	if root, err := jobfile.OpenFolder(attempt, attempt); err == nil {
		_ = root.Remove(linkName) // most attempts have none
		root.Close()
	}
}

// Users returns how many attempts use each installation, by its name.
func (f Folder) Users() (map[string]int, error) {
	users := map[string]int{}
	entries, err := os.ReadDir(f.Work)
	if errors.Is(err, fs.ErrNotExist) {
		return users, nil
	}
	for _, entry := range entries {
		target, err := os.Readlink(filepath.Join(f.Work, entry.Name(), linkName))
		if err == nil {
			users[filepath.Base(target)]++
		} else if errors.Is(err, unix.EIO) {
			return nil, err
		}
	}
	return users, err
}

// Remove removes an installation, unless it fails with ErrInUse. It works while the agent runs. The layers of its
// wheels may be rubbish afterwards.
func (f Folder) Remove(name string) error {
	checkUnused := func() error {
		users, err := f.Users()
		if users[name] > 0 {
			return ErrInUse
		}
		all, listErr := f.List("")
		if layersOf(all...)[name] {
			return ErrIsBase
		}
		return errors.Join(err, listErr)
	}
	if err := checkUnused(); err != nil {
		return err
	}
	hidden := f.dir(name) + ".gone"
	if err := os.Rename(f.record(name), hidden); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := checkUnused(); err != nil {
		return errors.Join(err, os.Rename(hidden, f.record(name)))
	}
	if err := atomicfile.SyncDir(f.Dir); err != nil {
		return err
	}
	return errors.Join(f.removeFiles(name), jobfile.RemoveAll(hidden, hidden))
}

func (f Folder) removeFiles(name string) error {
	return errors.Join(f.removeJob(name), jobfile.RemoveAll(f.dir(name), f.dir(name)))
}

// removeWork removes the files of an unfinished installation, and of its unfinished layers.
func (f Folder) removeWork(in *Installation) error {
	err := f.removeFiles(in.Name)
	for _, name := range in.New {
		if !f.hasRecord(name) {
			err = errors.Join(err, f.removeFiles(name))
		}
	}
	return err
}

func (f Folder) hasRecord(name string) bool {
	_, err := os.Lstat(f.record(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// removeJob removes the files of the batch job that has installed an environment.
func (f Folder) removeJob(name string) error {
	return errors.Join(batch.RemoveStarter(f.jobDir(name)), jobfile.RemoveAll(f.jobDir(name), f.jobDir(name)))
}
