// Package jobdir knows the private directory of an attempt. All of its directories have mode 0700:
//
//	own/   attempt.json, manifest.json, inputs: the agent's own; a code in a sandbox cannot see them
//	work/  the working directory: inputs, files, configuration; outputs are matched only here
//	meta/  wrapper, started, exit, stdout, stderr, params.json, secrets.json, error, report-0, …
//	home/  HOME
//	tmp/   TMPDIR
//
// Before the job is submitted, there are own/attempt.json, all of work/, and in meta/ the wrapper, params.json and
// secrets.json. The agent opens, writes and removes files only through package jobfile, because the code can replace
// them, and without a sandbox the codes of other attempts can, too.
package jobdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Dir is the path of such a directory.
type Dir string

// Subfolders are the directories of the package comment.
var Subfolders = []string{"own", "meta", "work", "home", "tmp"}

// Of returns the directory of an attempt in a work folder.
func Of(work string, ref siteapi.AttemptRef) Dir { return Dir(filepath.Join(work, Name(ref))) }

func Name(ref siteapi.AttemptRef) string { return fmt.Sprintf("%s-%d", ref.Job, ref.Epoch) }

func (dir Dir) Work() string                { return filepath.Join(string(dir), "work") }
func (dir Dir) Meta() string                { return filepath.Join(string(dir), "meta") }
func (dir Dir) Home() string                { return filepath.Join(string(dir), "home") }
func (dir Dir) Tmp() string                 { return filepath.Join(string(dir), "tmp") }
func (dir Dir) MetaFile(name string) string { return filepath.Join(dir.Meta(), name) }
func (dir Dir) Own() string                 { return filepath.Join(string(dir), "own") }
func (dir Dir) OwnFile(name string) string  { return filepath.Join(string(dir), "own", name) }

func (dir Dir) OpenFolder(path string) (*os.Root, error) {
	return jobfile.OpenFolder(string(dir), path)
}

// Open opens a regular file of the attempt.
func (dir Dir) Open(path string) (*os.File, int64, error) {
	f, info, err := jobfile.Open(string(dir), path)
	if err != nil {
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// WriteNew writes a file of the attempt that must not exist.
func (dir Dir) WriteNew(path string, data []byte, mode fs.FileMode) error {
	f, err := jobfile.Create(string(dir), path, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// Write writes a file of the attempt that only its account can read.
func (dir Dir) Write(path string, data []byte) error {
	return jobfile.Write(string(dir), path, data, 0o600)
}

// WriteBeforeStart is Write for a file that nobody reads during the preparation. It spares the file server a rename.
func (dir Dir) WriteBeforeStart(path string, data []byte) error {
	err := dir.WriteNew(path, data, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return dir.Write(path, data)
	}
	return err
}

// Names in own/.
const (
	AttemptFile   = "attempt.json"   // copy of the journal entry, written before the submit
	ManifestFile  = "manifest.json"  // the sealed outputs
	InputListFile = "inputs"         // the paths in the working directory before the code has run
	MarksFile     = "marks.json"     // how the files of a script were marked, to observe its reads
	ReadsFile     = "reads.json"     // what the script has read; it replaces the marks
	OwnReadsFile  = "snapshots.json" // see observe.OwnReads
)

// Names in meta/, in addition to those of package batch.
const (
	Stdout      = "stdout"
	Stderr      = "stderr"
	ParamsFile  = "params.json"
	InputsFile  = "inputs.json"
	SecretsFile = "secrets.json"
	ErrorFile   = "error"

	ProgressFile = "progress"
	// LaunchFile is emptied just before the code starts. So a module, launcher or container that fails is not taken for
	// the code, whose definition may even count that exit code as a success.
	LaunchFile = "launching"
	// LaunchedFile has a line from each task: the size of standard error just before its start. What is before that
	// comes from modules and containers.
	LaunchedFile = "launched"
)

// Create creates the directories, and empties those that the code can write. If a batch job exists that the agent did
// not find, its marker in meta/ prevents a second start of the code.
func (dir Dir) Create() error {
	if _, err := os.Lstat(string(dir)); errors.Is(err, fs.ErrNotExist) {
		return dir.CreateMissing()
	}
	for _, d := range []string{dir.Work(), dir.Home(), dir.Tmp()} {
		if err := dir.Remove(d); err != nil {
			return err
		}
	}
	return dir.CreateMissing()
}

// CreateMissing creates the directories that do not exist.
func (dir Dir) CreateMissing() error {
	work, name, err := jobfile.OpenWork(string(dir))
	if err != nil {
		return fmt.Errorf("create the attempt's directory: %w", err)
	}
	defer work.Close()
	if err := work.MkdirAll(name, 0o700); err != nil {
		return fmt.Errorf("create the attempt's directory: %w", err)
	}

	root, err := work.OpenRoot(name + "/.") // fails instead of waiting, if a code has put a pipe there
	if err != nil {
		return fmt.Errorf("create the attempt's directory: %w", err)
	}
	defer root.Close()
	for _, d := range Subfolders {
		if err := root.MkdirAll(d, 0o700); err != nil {
			return fmt.Errorf("create the attempt's directory: %w", err)
		}
	}
	return nil
}

func (dir Dir) RemoveAll() error {
	for _, mostlyEmpty := range []string{dir.Home(), dir.Tmp()} {
		_ = jobfile.RemoveEmpty(string(dir), mostlyEmpty) // spares the file server a listing
	}
	return errors.Join(batch.RemoveStarter(string(dir)), dir.Remove(string(dir)))
}

// Remove removes the attempt's folder, or a directory in it.
func (dir Dir) Remove(path string) error { return jobfile.RemoveAll(string(dir), path) }

// ParseName is the reverse of Name.
func ParseName(name string) (ref siteapi.AttemptRef, ok bool) {
	job, number, _ := strings.Cut(name, "-")
	epoch, err := strconv.ParseUint(number, 10, 64)
	ref = siteapi.AttemptRef{Job: job, Epoch: epoch}
	return ref, err == nil && epoch > 0 && ids.ValidJob(job) && Name(ref) == name
}

// HasStarted reports whether the code may have written files.
func (dir Dir) HasStarted() bool {
	_, _ = jobfile.Refresh(dir.Meta()) // NFS also remembers that a file is absent
	_, err := jobfile.Refresh(dir.MetaFile(batch.StartedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	_, err = os.Lstat(dir.MetaFile(Stdout)) // the agent also creates the marker, to block a start
	return !errors.Is(err, fs.ErrNotExist)
}

// DeleteSecrets deletes the file with the secrets, even if the code has changed the mode of its folder. It follows no
// link to another attempt.
func (dir Dir) DeleteSecrets() error {
	if jobfile.IsMissingCached(dir.MetaFile(SecretsFile)) { // only the agent creates it
		return nil
	}
	root, err := jobfile.OpenFolder(string(dir), string(dir))
	if err != nil {
		return err
	}
	defer root.Close()
	const path = "meta/" + SecretsFile
	if err = root.Remove(path); errors.Is(err, fs.ErrPermission) {
		err = errors.Join(root.Chmod("meta", 0o700), root.Remove(path))
	}
	return err
}

// MaxSearched is how many bytes at the end of a log are searched for the cause of a failure.
const MaxSearched = 256 << 10

// maxOwnBytes is how many bytes ReadOwn reads.
const maxOwnBytes = 256 << 20

// ReadStart reads the first bytes of a file in meta/, which is the agent's or that of an ended job. It returns nothing
// if the file cannot be read.
func (dir Dir) ReadStart(name string, most int64) []byte {
	f, _, err := jobfile.OpenCached(string(dir), dir.MetaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()
	return readSection(f, 0, most)
}

// ReadEnd reads the last bytes of a file in meta/, but none before an offset.
func (dir Dir) ReadEnd(name string, offset, most int64) []byte {
	f, size, err := dir.Open(dir.MetaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()

	if offset > size { // the code has emptied the file
		offset = 0
	}
	return readSection(f, max(offset, size-most), most)
}

func readSection(f io.ReaderAt, start, most int64) []byte {
	data, err := io.ReadAll(io.NewSectionReader(f, start, most))
	if err != nil {
		return nil
	}
	return data
}

// ErrorLog returns the name of the log that has the code's standard error.
func (dir Dir) ErrorLog() string {
	errorPath := batch.ReadLogPlace(dir.Meta(), Stderr).Path
	if errorPath != "" && errorPath == batch.ReadLogPlace(dir.Meta(), Stdout).Path {
		return Stdout
	}
	return Stderr
}

// EndOfErrors returns the end of that log.
func (dir Dir) EndOfErrors() []byte { return dir.ReadEnd(dir.ErrorLog(), 0, MaxSearched) }

// WriteOwn stores a value in own/.
func (dir Dir) WriteOwn(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return dir.Write(dir.OwnFile(name), data)
}

// ReadOwn is the reverse of WriteOwn.
func (dir Dir) ReadOwn(name string, into any) error {
	f, _, err := dir.Open(dir.OwnFile(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return json.NewDecoder(io.LimitReader(f, maxOwnBytes)).Decode(into)
}
