package move

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// contents is what OPUS has of a job. Finding it reads no file, so each run does that for all jobs.
type contents struct {
	values                        []installation.Field
	inputs, spares, results, logs []located
}

// located is a file of a job, with the place at which OPUS has it.
type located struct {
	installation.File
	at       string
	missing  error // why it is not there; nil if it is
	otherIDs []string
	maker    string // the other job that has made it, or to which it was uploaded
	withheld bool   // it is a file of another user
}

// logFiles has the names of logs on the server, and those of their files.
var logFiles = [][2]string{
	{"stdout", "stdout.log"}, {"stderr", "stderr.log"}, {"provenance.json", "provenance.json"},
	{"provenance.xml", "provenance.xml"}, {"provenance.svg", "provenance.svg"}, {"provenance", "internal_provenance.json"},
}

// findContents fails if it cannot tell whether a file is there. The job is then left out, and a later run brings it whole.
func findContents(ctx context.Context, from *installation.Installation, j *installation.Job) (*contents, error) {
	fields, err := from.Fields(ctx, j)
	if err != nil {
		return nil, err
	}
	c := new(contents)
	var inputs []installation.File
	for _, f := range fields {
		inputs = append(inputs, f.Files...)
		if f.Files == nil {
			c.values = append(c.values, f)
		}
	}
	if c.inputs, err = locateAll(from, inputs); err != nil {
		return nil, err
	}
	for i, f := range c.inputs {
		if c.inputs[i].maker, err = from.MakerOf(ctx, j, f.Entity); err != nil {
			return nil, err
		}
		if c.inputs[i].withheld, err = from.IsHiddenFrom(ctx, j, f.at); err != nil {
			return nil, err
		}
	}
	spares, err := from.Spares(ctx, j, inputs)
	if err != nil {
		return nil, err
	}
	if c.spares, err = locateAll(from, spares); err != nil || j.Phase == "PENDING" {
		return c, err
	}

	results, err := from.Results(ctx, j)
	if err != nil {
		return nil, err
	}
	if c.results, err = locateAll(from, results); err != nil {
		return nil, err
	}
	for _, log := range logFiles {
		at := "jobdata/" + j.ID + "/" + log[1]
		err := from.Check(at)
		if err != nil && !installation.IsMissing(err) {
			return nil, err
		}
		if err == nil || errors.Is(err, installation.ErrLink) || errors.Is(err, installation.ErrNoFile) {
			c.logs = append(c.logs, located{File: installation.File{Name: log[0], Path: at}, at: at, missing: err})
		}
	}
	return c, nil
}

func locateAll(from *installation.Installation, files []installation.File) ([]located, error) {
	all := make([]located, len(files))
	for i, f := range files {
		at, err := from.Locate(f)
		if err != nil && !installation.IsMissing(err) {
			return nil, err
		}
		all[i] = located{File: f, at: at, missing: err, otherIDs: from.OtherIDs(f)}
	}
	return all, nil
}

// isAddress reports whether a field gives an input by a URL, which OPUS fetches only when the job starts.
func isAddress(f installation.Field) bool {
	_, err := siteapi.ParseURL(f.Text)
	return err == nil && f.ByReference && !strings.Contains(f.Text, " ")
}

// isAbsent reports whether nothing at all is at the place of a file.
func (f located) isAbsent() bool { return errors.Is(f.missing, fs.ErrNotExist) }

// outline describes an input or a result without its content.
func (f located) outline() userapi.ImportedFile {
	file := userapi.ImportedFile{
		Name: f.Name, ContentType: f.ContentType, FormerID: f.Entity.ID, FormerHash: f.Entity.Hash, Gone: f.missing != nil,
		OtherFormerIDs: f.otherIDs, Withheld: f.withheld,
	}
	if f.Path != "" {
		file.FileName = path.Base(f.Path)
	}
	return file
}

func (f located) outlineOfInput() userapi.ImportedFile {
	file := f.outline()
	file.FileName, file.FormerMaker = cmp.Or(file.FileName, f.Entity.ID), f.maker
	return file
}

// outline returns what the server compares with the job that it has.
func (c *contents) outline() (o userapi.ImportOutline) {
	for _, f := range c.inputs {
		o.Inputs = append(o.Inputs, f.outlineOfInput())
	}
	for _, f := range c.values {
		if isAddress(f) {
			o.Inputs = append(o.Inputs, userapi.ImportedFile{Name: f.Name, URL: prov.PublicURL(f.Text)})
		}
	}
	for _, f := range c.spares {
		o.Spares = append(o.Spares, f.outline())
	}
	for _, f := range c.results {
		o.Results = append(o.Results, f.outline())
	}
	for _, f := range c.logs {
		if f.missing == nil {
			o.Logs = append(o.Logs, userapi.ImportedFile{Name: f.Name})
		}
	}
	return o
}

// paths returns where the inputs, spares and results are that the job is imported with.
func (c *contents) paths() (all []string) {
	for _, list := range [][]located{c.inputs, c.spares, c.results} {
		for _, f := range list {
			if f.missing == nil && !f.withheld {
				all = append(all, f.at)
			}
		}
	}
	return all
}

// staysArchived reports whether nothing is left of an ARCHIVED job but its record, and maybe the logs of lost files.
// Otherwise it gets its earlier phase back, because an archived job in Consort has no inputs and results.
func (c *contents) staysArchived(job string) bool {
	hasLost := false
	for _, f := range c.results {
		if f.missing == nil {
			return false
		}
		hasLost = true
	}
	for _, f := range c.inputs {
		isUpload := installation.JobOf(f.Path) == job
		if isUpload && f.missing == nil {
			return false
		}
		hasLost = hasLost || isUpload
	}
	return len(c.spares) == 0 && (hasLost || len(c.logs) == 0)
}
