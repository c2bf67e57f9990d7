package ownscript

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/delivery"
)

const rowFile = definition.ReservedDir + "-row.json"

// RowFolder marks a folder as the results of a row, which are no part of its script.
type RowFolder struct {
	Sweep string            `json:"sweep"`
	Job   string            `json:"job"`   // whose files have all been fetched
	Files map[string]string `json:"files"` // SHA-256 by path, as they were fetched

	// HasMetadata is false if the client that has fetched the files left out the hidden files of Zarr stores.
	HasMetadata bool `json:"hasMetadata,omitempty"`
}

// ReadRowFolder returns the zero value for any other folder.
func ReadRowFolder(dir string) (r RowFolder) {
	text, _ := os.ReadFile(filepath.Join(dir, rowFile))
	if json.Unmarshal(text, &r) != nil {
		return RowFolder{}
	}
	return r
}

func (r RowFolder) save(dir string) error {
	text, _ := json.Marshal(r) // it has only texts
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

// rowMarker implements delivery.Row. The id of the job decides, because a later sweep can have the same name.
type rowMarker struct {
	RowFolder // after the delivery
	dir       string
}

func (m *rowMarker) Begin() (isDelivered bool, _ error) {
	known := ReadRowFolder(m.dir)
	if known.Job == m.Job {
		for p, sum := range known.Files { // a file can be withheld this time, such as one behind a new link
			m.Files[p] = cmp.Or(m.Files[p], sum)
		}
		return true, nil
	}
	if known.Sweep != m.Sweep {
		if err := delivery.CheckUnused(m.dir); err != nil {
			return false, fmt.Errorf("%s: %w", m.dir, err)
		}
	}
	return false, RowFolder{Sweep: m.Sweep}.save(m.dir)
}

func (m *rowMarker) Finish() error {
	m.HasMetadata = true
	return m.save(m.dir)
}
