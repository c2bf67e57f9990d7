package history

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/filelist"
	"consort/shared/notebook"
)

// This file is about edits that leave a result up to date. Only "consort status" looks at them: the Content of an input
// stays what the job has received.

// Accepted is the content that the user has accepted in place of the recorded one.
type Accepted struct {
	Content
	Code string `json:"code,omitempty"` // see Input.Code
}

// Allows reports whether another version of an input would give the same results.
func (f Input) Allows(other Input) bool {
	hasSameCode := other.Code != "" && (other.Code == f.Code || other.Code == f.Accepted.Code)
	return hasSameCode || other.SHA256 == f.SHA256 || other.SHA256 == f.Accepted.SHA256
}

// CompareInput is Compare without the harmless edits.
func (d *Disk) CompareInput(ctx context.Context, path string, f Input) Change {
	change := d.Compare(ctx, path, f.Content)
	if change != Edited {
		return change
	}
	if f.Accepted.SHA256 != "" && d.Compare(ctx, path, f.Accepted.Content) == Same {
		return Same
	}
	if f.Code == "" && f.Accepted.Code == "" {
		return Edited
	}
	if now := readNotebook(path); now.Code != "" && f.Allows(now) {
		return Same
	}
	return Edited
}

// Accept records the present content of a step's edited inputs and outputs whose paths pass a test. It reports whether
// the step has changed, and so must be saved.
func (r *Record) Accept(ctx context.Context, disk *Disk, s *Step, isMeant func(path string) bool) (hasChanged bool) {
	in := r.LoadInputs(s)
	for _, files := range []map[string]Input{in.Files, in.Checked} {
		for path, f := range files {
			if !isMeant(path) || disk.CompareInput(ctx, path, f) != Edited {
				continue
			}
			f.Accepted = Accepted{Content: disk.Content(ctx, path)}
			if f.Job == "" {
				f.Accepted.Code = readNotebook(path).Code
			}
			files[path] = f
			hasChanged = true
		}
	}

	for _, path := range r.Current(s) {
		out := s.Outputs[path]
		if isMeant(path) && disk.Compare(ctx, path, out.Content) == Edited {
			out.Accepted = disk.Content(ctx, path)
			s.Outputs[path] = out
			hasChanged = true
		}
	}
	return hasChanged
}

// NoteCode sets Input.Code for the user's notebooks. A notebook that a job has produced is read for its outputs.
func (in *Inputs) NoteCode() {
	for path, f := range in.Files {
		if f.Job != "" {
			continue
		}
		if now := readNotebook(path); now.Code != "" && now.SHA256 == f.SHA256 {
			f.Code = now.Code
			in.Files[path] = f
		}
	}
}

// readNotebook returns the SHA-256 and the Code of a notebook. For any other file it returns the zero value, and so only
// the bytes are compared.
func readNotebook(path string) Input {
	if !strings.EqualFold(filepath.Ext(path), ".ipynb") {
		return Input{}
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return Input{}
	}
	n, err := notebook.Parse(data)
	if err != nil {
		return Input{}
	}

	code := []byte(n.Language())
	for _, cell := range n.Cells {
		if cell.Type == "code" && strings.TrimSpace(string(cell.Source)) != "" {
			code = fmt.Appendf(code, "%q%q", cell.Source, cell.Metadata.Tags) // a tag can skip a cell
		}
	}
	return Input{Content: Content{SHA256: filelist.Hash(data)}, Code: filelist.Hash(code)}
}
