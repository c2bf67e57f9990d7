package response

import (
	"archive/zip"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"strings"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
)

// CountFiles returns the number of files of results.
func CountFiles(outputs []*command.Output) (files int64) {
	for _, o := range outputs {
		files += max(1, o.Files)
	}
	return files
}

// ZipMemory estimates how many bytes the making of a ZIP file needs: for the compressor, the lists of collections, and
// the directory at the end of the file.
func ZipMemory(files int64) int64 {
	const compressor, member = 1 << 20, 300 + jobs.MemberMemory
	return compressor + member*files
}

// escapedBackslash replaces backslashes in names: programs for Windows take them for separators of folders.
const escapedBackslash = "%5C"

// ResultsZip writes results of jobs into a ZIP file, one after the other.
type ResultsZip struct {
	ctx  context.Context
	jobs *jobs.Service
	zip  *zip.Writer

	// These belong to the job that is being added.
	job    *jobs.Job
	folder string
	names  map[string]bool // names of results in the folder
}

// NewResultsZip begins a ZIP file.
func NewResultsZip(ctx context.Context, service *jobs.Service, w io.Writer) *ResultsZip {
	a := &ResultsZip{ctx: ctx, jobs: service, zip: zip.NewWriter(w)}
	compressor, err := flate.NewWriter(nil, flate.BestSpeed) // a new one takes longer than a small file
	a.zip.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		compressor.Reset(w)
		return compressor, err
	})
	return a
}

// Add writes results of a job into a folder.
func (a *ResultsZip) Add(folder string, j *jobs.Job, outputs []*command.Output) error {
	a.job, a.folder, a.names = j, folder, map[string]bool{}
	for _, o := range outputs {
		if err := a.addResult(o); err != nil {
			return fmt.Errorf("result %s: %w", o.Id, err)
		}
	}
	return nil
}

// Close ends the file. The notes become its comment.
func (a *ResultsZip) Close(notes ...string) error {
	return errors.Join(a.zip.SetComment(strings.Join(notes, "\n")), a.zip.Close())
}

func (a *ResultsZip) addResult(o *command.Output) error {
	name := a.nameOf(o)
	if !o.Collection {
		f, err := a.jobs.OpenResult(a.job, o)
		return a.addFile(name, f, err)
	}
	members, err := a.jobs.Listing(a.ctx, a.job, o)
	if err != nil {
		return err
	}
	return a.addMembers(name, members)
}

// nameOf returns the name of a result in the ZIP file. A collection has its id, unless it is one folder.
func (a *ResultsZip) nameOf(o *command.Output) string {
	name := jobs.CleanFileName(strings.ReplaceAll(o.FileName, `\`, escapedBackslash))
	if o.Collection && !o.Folder {
		name = o.Id
	}
	for name == "" || a.names[strings.ToLower(name)] {
		name = o.Id + "-" + name
	}
	a.names[strings.ToLower(name)] = true
	return name
}

func (a *ResultsZip) addMembers(folder string, members *jobs.Listing) error {
	nameOf := func(path string) (string, error) {
		if !fs.ValidPath(strings.TrimSuffix(path, "/")) {
			return "", fmt.Errorf("a ZIP file cannot contain the path %q", path)
		}
		return folder + "/" + strings.ReplaceAll(strings.TrimPrefix(path, members.Root), `\`, escapedBackslash), nil
	}

	for _, path := range members.Folders {
		name, err := nameOf(path)
		if err != nil {
			return err
		}
		if _, err := a.zip.CreateHeader(a.header(name)); err != nil {
			return err
		}
	}
	for _, m := range members.Files {
		name, err := nameOf(m.Path)
		if err != nil {
			return err
		}
		f, err := a.jobs.OpenListed(a.job, m)
		if err := a.addFile(name, f, err); err != nil {
			return err
		}
	}
	return nil
}

func (a *ResultsZip) header(name string) *zip.FileHeader {
	return &zip.FileHeader{Name: a.folder + "/" + name, Method: zip.Store, Modified: time.UnixMicro(a.job.EndedUs).UTC()}
}

// addFile adds a file that was opened, and closes it.
func (a *ResultsZip) addFile(name string, f *jobs.File, err error) error {
	if err != nil {
		return err
	}
	defer f.Close()
	header := a.header(name)
	if isCompressible(f.ContentType) {
		header.Method = zip.Deflate
	}
	w, err := a.zip.CreateHeader(header)
	if err != nil {
		return err
	}
	n, err := io.Copy(w, f)
	if err == nil && n != f.Size {
		err = fmt.Errorf("the file %s has %d bytes instead of %d", name, n, f.Size)
	}
	return err
}

// isCompressible reports whether compression is worth its time. Most other results are images or packed already.
func isCompressible(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "xml") || strings.HasSuffix(kind, "json")
}
