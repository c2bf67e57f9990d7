package receive

import (
	"encoding/json"
	"fmt"
	"maps"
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
	sweep    string
	delivery *delivery.Delivery
	known    map[string]string // RowFolder.Files, if the job was delivered before
}

func (m *rowMarker) Begin() (isDelivered bool, _ error) {
	d := m.delivery
	known := ReadRowFolder(d.Dir)
	if known.Job == d.Job {
		m.known = known.Files
		for _, f := range d.Files {
			f.IsRepeat = known.Files[filepath.FromSlash(f.Path)] != ""
		}
		return true, nil
	}
	if known.Sweep != m.sweep {
		if err := delivery.CheckUnused(d.Dir); err != nil {
			return false, fmt.Errorf("%s: %w", d.Dir, err)
		}
	}
	return false, RowFolder{Sweep: m.sweep}.save(d.Dir)
}

func (m *rowMarker) Finish() error {
	marker := RowFolder{Sweep: m.sweep, Job: m.delivery.Job, Files: map[string]string{}, HasMetadata: true}
	maps.Copy(marker.Files, m.known) // a file can be withheld this time, such as one behind a new link
	for _, f := range m.delivery.Files {
		marker.Files[filepath.FromSlash(f.Path)] = f.SHA256
	}
	return marker.save(m.delivery.Dir)
}
