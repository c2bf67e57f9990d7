package delivery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/definition"
)

// Row marks the directory of a sweep's row with the job whose files it has.
type Row struct {
	Sweep string
	// IsAtSite selects the agent's format, definition.RowMark. Such a directory never counts as delivered, because a
	// job can have several attempts.
	IsAtSite bool
	// IsIncomplete means that the directory does not get all outputs of the job.
	IsIncomplete bool
}

const rowFile = definition.ReservedDir + "-row.json"

// RowFolder is the content of a marker. One at a site has only the sweep and the job.
type RowFolder struct {
	Sweep string            `json:"sweep"`
	Job   string            `json:"job"`   // whose files have all been fetched
	Files map[string]string `json:"files"` // SHA-256 by path, as they were fetched

	// HasMetadata is false if the client that has fetched the files left out the hidden files of Zarr stores.
	HasMetadata bool `json:"hasMetadata,omitempty"`
	// IsIncomplete is that of the Row, so that a repeated command fails too.
	IsIncomplete bool `json:"isIncomplete,omitempty"`
}

// ReadRowFolder reads the client's marker. It returns the zero value for any other directory.
func ReadRowFolder(dir string) (marker RowFolder) {
	text, _ := os.ReadFile(filepath.Join(dir, rowFile))
	if json.Unmarshal(text, &marker) != nil {
		return RowFolder{}
	}
	return marker
}

// IsWhole reports whether the directory still has all files of a job.
func (marker RowFolder) IsWhole(dir, job string) bool {
	for p := range marker.Files {
		if _, err := os.Lstat(filepath.Join(dir, p)); err != nil {
			return false
		}
	}
	return marker.Job == job
}

func (row *Row) read(dir string) RowFolder {
	if !row.IsAtSite {
		return ReadRowFolder(dir)
	}
	text, _ := os.ReadFile(filepath.Join(dir, definition.RowMark))
	job, sweep, _ := strings.Cut(strings.TrimSuffix(string(text), "\n"), " ")
	return RowFolder{Sweep: sweep, Job: job}
}

func (row *Row) write(dir string, marker RowFolder) error {
	if row.IsAtSite {
		text := cmp.Or(marker.Job, "unfinished") + " " + marker.Sweep + "\n"
		return atomicfile.Write(filepath.Join(dir, definition.RowMark), []byte(text), 0o644)
	}
	text, _ := json.Marshal(marker) // it has only texts
	return atomicfile.Write(filepath.Join(dir, rowFile), text, 0o644)
}

// Check fails if a directory has files, and no marker of this sweep.
func (row *Row) Check(dir string) error {
	if row.read(dir).Sweep == row.Sweep {
		return nil
	}
	return checkUnused(dir)
}

// begin reports whether the marker names the job already. Otherwise it writes a marker that names no job. The id of the
// job decides, because a later sweep can have the same name.
func (row *Row) begin(d *Delivery) (isDelivered bool, _ error) {
	if known := row.read(d.Dir); known.Job == d.Job && !row.IsAtSite {
		for _, f := range d.Files {
			f.IsRepeat = known.Files[filepath.FromSlash(f.Path)] != ""
		}
		return true, nil
	}
	if err := row.Check(d.Dir); err != nil {
		return false, fmt.Errorf("%s: %w", d.Dir, err)
	}
	return false, row.write(d.Dir, RowFolder{Sweep: row.Sweep})
}

// finish writes the marker with the job.
func (row *Row) finish(d *Delivery) error {
	marker := RowFolder{Sweep: row.Sweep, Job: d.Job, Files: map[string]string{}, HasMetadata: true, IsIncomplete: row.IsIncomplete}
	maps.Copy(marker.Files, row.read(d.Dir).Files) // a file can be withheld this time, such as one behind a new link
	for _, f := range d.Files {
		marker.Files[filepath.FromSlash(f.Path)] = f.SHA256
	}
	return row.write(d.Dir, marker)
}

// checkUnused returns ErrForeign if a directory has files of the user.
func checkUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !isOwn("." + strings.TrimLeft(e.Name(), ".")) { // a marker has one more dot while it is written
			return ErrForeign
		}
	}
	return err
}
