package attempt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

// folder is the path of an attempt's private folder. All of its directories have mode 0700:
//
//	own/   attempt.json, manifest.json, inputs: the agent's own; a code in a sandbox cannot see them
//	work/  the working directory: inputs, files, configuration; outputs are matched only here; see scriptNest
//	meta/  wrapper, started, exit, stdout, stderr, params.json, secrets.json, error, report-0, …
//	home/  HOME
//	tmp/   TMPDIR
//
// Before the job is submitted, there are own/attempt.json, all of work/, and in meta/ the wrapper, params.json and
// secrets.json. The agent opens, writes and removes files only through package jobfile, because the code can replace
// them, and without a sandbox the codes of other attempts can, too.
type folder string

var subfolders = []string{"own", "meta", "work", "home", "tmp"}

func dirName(ref siteapi.AttemptRef) string { return fmt.Sprintf("%s-%d", ref.Job, ref.Epoch) }

func (dir folder) work() string                { return filepath.Join(string(dir), "work") }
func (dir folder) meta() string                { return filepath.Join(string(dir), "meta") }
func (dir folder) home() string                { return filepath.Join(string(dir), "home") }
func (dir folder) tmp() string                 { return filepath.Join(string(dir), "tmp") }
func (dir folder) metaFile(name string) string { return filepath.Join(dir.meta(), name) }
func (dir folder) own() string                 { return filepath.Join(string(dir), "own") }
func (dir folder) ownFile(name string) string  { return filepath.Join(string(dir), "own", name) }

// open opens a regular file of the attempt.
func (dir folder) open(path string) (*os.File, int64, error) {
	f, info, err := jobfile.Open(string(dir), path)
	if err != nil {
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// writeNew writes a file of the attempt that must not exist.
func (dir folder) writeNew(path string, data []byte, mode fs.FileMode) error {
	f, err := jobfile.Create(string(dir), path, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// write writes a file of the attempt that only its account can read.
func (dir folder) write(path string, data []byte) error {
	return jobfile.Write(string(dir), path, data, 0o600)
}

// writeBeforeStart is write for a file that nobody reads during the preparation. It spares the file server a rename.
func (dir folder) writeBeforeStart(path string, data []byte) error {
	err := dir.writeNew(path, data, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return dir.write(path, data)
	}
	return err
}

// The agent's own files.
const (
	attemptFile   = "attempt.json"   // copy of the journal entry, written before the submit; see copyEntry
	manifestFile  = "manifest.json"  // the sealed outputs
	inputListFile = "inputs"         // see writeInputList
	marksFile     = "marks.json"     // see markFiles
	readsFile     = "reads.json"     // see reportOf
	ownReadsFile  = "snapshots.json" // see observe.OwnReads
)

// Names in meta/, in addition to those of package batch.
const (
	stdoutFile  = "stdout"
	stderrFile  = "stderr"
	paramsFile  = "params.json"
	inputsFile  = "inputs.json"
	secretsFile = "secrets.json"
	errorFile   = "error"
)

// create creates the directories, and empties those that the code can write. If a batch job exists that the agent did
// not find, its marker in meta/ prevents a second start of the code.
func (dir folder) create() error {
	if _, err := os.Lstat(string(dir)); errors.Is(err, fs.ErrNotExist) {
		return dir.createMissing()
	}
	for _, d := range []string{dir.work(), dir.home(), dir.tmp()} {
		if err := dir.remove(d); err != nil {
			return err
		}
	}
	return dir.createMissing()
}

// createMissing creates the directories that do not exist.
func (dir folder) createMissing() error {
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
	for _, d := range subfolders {
		if err := root.MkdirAll(d, 0o700); err != nil {
			return fmt.Errorf("create the attempt's directory: %w", err)
		}
	}
	return nil
}

// removeAll removes the attempt's folder.
func (dir folder) removeAll() error {
	for _, mostlyEmpty := range []string{dir.home(), dir.tmp()} {
		_ = jobfile.RemoveEmpty(string(dir), mostlyEmpty) // spares the file server a listing
	}
	return dir.remove(string(dir))
}

// remove removes the attempt's folder, or a directory in it.
func (dir folder) remove(path string) error { return jobfile.RemoveAll(string(dir), path) }
