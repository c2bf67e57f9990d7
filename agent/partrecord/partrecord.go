// Package partrecord stores what the parts of scripts with checkpoints have written. Nobody signs these files, so the
// next part gets only what this agent has recorded. The coordinators merely keep the content.
package partrecord

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Life is how long a job's records stay after its last part. An agent does not learn of an abort between two parts.
const Life = 90 * 24 * time.Hour

// ErrUnknown means that the agent has no record of a checkpoint.
var ErrUnknown = errors.New("the agent has not recorded that checkpoint for this job, so it cannot trust the " +
	"checkpoint's files")

// Record is the difference between the files that a script has received and those at the end of a part.
type Record struct {
	Request   string    `json:"request"`  // identifies all that the owner has signed
	Part      int       `json:"part"`     // from 1
	Progress  string    `json:"progress"` // a hash of the files that match the script's patterns
	InputTime time.Time `json:"inputTime"`
	Folder    string    `json:"folder"` // of the attempt

	Removed []string          `json:"removed,omitempty"`
	Files   []File            `json:"files"`
	Links   map[string]string `json:"links,omitempty"` // the targets of symbolic links
	Home    siteapi.File      `json:"home,omitzero"`   // the archive of the temporary home directory

	Directories []File `json:"directories,omitempty"` // all of them, with only a name and a time
}

// File is a file, or a directory if its name ends in "/".
type File struct {
	Name     []byte      `json:"name"` // may be no UTF-8
	SHA256   string      `json:"sha256,omitempty"`
	Size     int64       `json:"size,omitempty"`
	Mode     fs.FileMode `json:"mode"`
	Modified int64       `json:"modifiedNs"`
}

// Store is a directory of the agent's state, with a directory for each job and a file for each attempt.
type Store string

func (s Store) dirOf(job string) (string, error) {
	if !ids.ValidJob(job) {
		return "", fmt.Errorf("%.40q is not the id of a job", job)
	}
	return filepath.Join(string(s), job), nil
}

func fileName(epoch uint64) string { return strconv.FormatUint(epoch, 10) + ".json" }

// Put returns when the record of an attempt is on disk. Of the job's other records, only that of the continued attempt
// stays, because the coordinators may never receive the new checkpoint.
func (s Store) Put(attempt siteapi.AttemptRef, continued uint64, r *Record) error {
	dir, err := s.dirOf(attempt.Job)
	if err != nil {
		return err
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, fileName(attempt.Epoch)), text, 0o600); err != nil {
		return err
	}

	records, _ := os.ReadDir(dir) // Prune removes what is left
	for _, old := range records {
		if old.Name() != fileName(attempt.Epoch) && old.Name() != fileName(continued) {
			_ = os.Remove(filepath.Join(dir, old.Name()))
		}
	}
	return errors.Join(atomicfile.SyncDir(string(s)), atomicfile.SyncDir(filepath.Dir(string(s))))
}

// Get returns the record of an attempt that has run the same request, or ErrUnknown.
func (s Store) Get(attempt siteapi.AttemptRef, request string) (*Record, error) {
	dir, err := s.dirOf(attempt.Job)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(dir, fileName(attempt.Epoch)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	r := new(Record)
	if json.Unmarshal(text, r) != nil || r.Request != request {
		return nil, ErrUnknown
	}
	return r, nil
}

// Remove removes the records of a job. After an error, Prune does that.
func (s Store) Remove(job string) {
	if dir, err := s.dirOf(job); err == nil {
		_ = os.RemoveAll(dir)
	}
}

// Prune removes the records that are older than Life. After an error, the next call tries again.
func (s Store) Prune(now time.Time) {
	jobs, _ := os.ReadDir(string(s))
	for _, job := range jobs {
		if info, err := job.Info(); err == nil && now.Sub(info.ModTime()) > Life {
			s.Remove(job.Name())
		}
	}
}
