// Package rocrate writes a job as an RO-Crate 1.1 of the profile Process Run Crate 0.5. This is a zip file with
// ro-crate-metadata.json, provenance documents and, if wanted, the files of the job. The caller provides their
// addresses and contents.
//
// A crate is made in three steps: plan.go chooses an id and a path for each file, zip.go writes the files, and
// metadata.go and metadata_action.go describe them in ro-crate-metadata.json.
//
// The files study*.go write, open and check the crate of all jobs behind a result; see docs/reference/provenance.md.
package rocrate

import (
	"errors"
	"fmt"
	"io"
	"time"

	"consort/shared/prov"
)

var (
	// ErrIncomplete: the job lacks something that RO-Crate requires.
	ErrIncomplete = errors.New("incomplete data for an RO-Crate")
	// ErrContent: a file does not have the expected size or SHA-256. The zip file is incomplete then.
	ErrContent = errors.New("unexpected content")
)

// Crate has the content of the zip file. Only Job and Authority are required.
type Crate struct {
	Job prov.Job
	// Authority is the permanent IRI of the federation, as in prov.FromJob.
	Authority string
	// Name and Description are texts for people. The defaults are made from the job.
	Name, Description string
	// Published is when the results were published. The default is the end of the job, or else its creation.
	Published time.Time
	// Environment lists the environment variables that were set for the job, without secrets.
	Environment []Variable
	// URL returns the address for the download of a file, or "". path is that of a member of a collection, or "".
	URL func(result, path string) string
	// Open opens a file for the zip file. If it is nil, the crate only links to the files.
	Open func(result, path string) (io.ReadCloser, error)
	// Documents are further files, such as the provenance as PROV-JSON.
	Documents []Document
}

// Variable is an environment variable.
type Variable struct{ Name, Value string }

// Document is a file that is written while the zip file is made.
type Document struct {
	Name        string // of the file
	MediaType   string
	Description string
	Write       func(io.Writer) error
}

// Write writes the zip file. The same crate gives the same bytes. The size and SHA-256 of each file are compared with
// those of the job; if they differ, the error is ErrContent.
func Write(w io.Writer, c Crate) error {
	p, err := newPlan(&c)
	if err != nil {
		return fmt.Errorf("making an RO-Crate: %w", err)
	}
	if err := p.writeZip(w); err != nil {
		return fmt.Errorf("making the RO-Crate of job %.40q: %w", c.Job.ID, err)
	}
	return nil
}
