package environment

import (
	"encoding/json"
	"errors"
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

// Changed is the state of an environment whose files are not those that were installed. See siteapi for the others.
const Changed = "changed"

// Installation is the record of one installation of an environment.
type Installation struct {
	Name string    `json:"-"`
	Used time.Time `json:"-"` // of a failed one: when it failed

	ID    string `json:"id"`
	Code  string `json:"code"` // name@version of the code that needed it first
	State string `json:"state"`
	Bytes int64  `json:"bytes"` // while it is installed, the lock's estimate
	Files int64  `json:"files"`

	Job     string    `json:"job,omitempty"` // names its batch job, which may have been submitted
	Began   time.Time `json:"began"`
	Stamp   string    `json:"stamp,omitempty"`   // see survey
	Problem string    `json:"problem,omitempty"` // of a failure
	Log     string    `json:"log,omitempty"`     // of a failure
	Policy  string    `json:"policy,omitempty"`  // see Request.policy; a failure holds only for it

	IsOfBuild bool `json:"ofBuild,omitempty"` // see Failure
}

// Folder has the environments of one site.
type Folder struct {
	Dir  string // absolute, without links
	Work string // the site's work folder
}

// linkName is the path of the link in an attempt's folder.
const linkName = "own/packages"

var validName = lazyregexp.New(`^[0-9a-f]{8}-[0-9a-z]{6}$`)

func (f Folder) dir(name string) string    { return filepath.Join(f.Dir, name) }
func (f Folder) record(name string) string { return f.dir(name) + ".json" }
func (f Folder) jobDir(name string) string { return filepath.Join(f.Work, "install-"+name) }

// List returns the installations whose names have a prefix, the one that was unused for longest first.
func (f Folder) List(prefix string) (all []Installation, err error) {
	entries, err := os.ReadDir(f.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		name, isRecord := strings.CutSuffix(entry.Name(), ".json")
		if !isRecord || !validName.MatchString(name) || !strings.HasPrefix(name, prefix) {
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
	if err != nil || json.Unmarshal(text, &in) != nil || len(in.ID+in.State) > 50 {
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

// Remove removes an installation, unless it fails with ErrInUse. It works while the agent runs.
func (f Folder) Remove(name string) error {
	checkUnused := func() error {
		users, err := f.Users()
		if users[name] > 0 {
			return ErrInUse
		}
		return err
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

// removeJob removes the files of the batch job that has installed an environment.
func (f Folder) removeJob(name string) error {
	return errors.Join(batch.RemoveStarter(f.jobDir(name)), jobfile.RemoveAll(f.jobDir(name), f.jobDir(name)))
}
