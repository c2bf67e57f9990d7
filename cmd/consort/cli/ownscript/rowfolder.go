package ownscript

import (
	"encoding/json"
	"os"
	"path/filepath"

	"consort/shared/atomicfile"
	"consort/shared/definition"
)

const rowFile = definition.ReservedDir + "-row.json"

// RowFolder marks a folder as the results of a row, which are no part of its script.
type RowFolder struct {
	Sweep string            `json:"sweep"`
	Job   string            `json:"job"`   // whose files have all been fetched
	Files map[string]string `json:"files"` // SHA-256 by path, as they were fetched
}

// ReadRowFolder returns the zero value for any other folder.
func ReadRowFolder(dir string) (r RowFolder) {
	text, _ := os.ReadFile(filepath.Join(dir, rowFile))
	if json.Unmarshal(text, &r) != nil {
		return RowFolder{}
	}
	return r
}

// Save creates the folder, and marks it.
func (r RowFolder) Save(dir string) error {
	text, _ := json.Marshal(r) // it has only texts
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, rowFile), text, 0o644)
}

// IsWhole reports whether the folder still has all files of a job.
func (r RowFolder) IsWhole(dir, job string) bool {
	for p := range r.Files {
		if _, err := os.Lstat(filepath.Join(dir, p)); err != nil {
			return false
		}
	}
	return r.Job == job
}
