package history

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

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
	if f.Dependencies.hasOnlyGrown(path) {
		return Same
	}
	if f.Code == "" && f.Accepted.Code == "" {
		return Edited
	}
	if now := readCode(path); now.Code != "" && f.Allows(now) {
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
			if !isMeant(path) {
				continue
			}
			isGrownList := f.Dependencies != nil && disk.Compare(ctx, path, f.Content) == Edited
			if !isGrownList && disk.CompareInput(ctx, path, f) != Edited {
				continue
			}
			f.Accepted = Accepted{Content: disk.Content(ctx, path)}
			if f.Job == "" {
				f.Accepted.Code = readCode(path).Code
			}
			if f.Makefile != "" {
				f.Makefile = readMakefile(path, f.Accepted.Content)
			}
			files[path] = f
			hasChanged = true
		}
	}

	if r.acceptUnread(ctx, disk, in, isMeant) {
		hasChanged = true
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

// NoteCode sets Input.Code for the user's own files. A notebook that a job has produced is read for its outputs.
func (in *Inputs) NoteCode() {
	for path, f := range in.Files {
		if f.Job != "" {
			continue
		}
		if now := readCode(path); now.Code != "" && now.SHA256 == f.SHA256 {
			f.Code = now.Code
			in.Files[path] = f
		}
	}
}

// readCode returns the SHA-256 and the Code of a notebook or a pyproject.toml. For any other file it returns the zero
// value, and so only the bytes are compared.
func readCode(path string) Input {
	var codeOf func(data []byte) ([]byte, error)
	switch {
	case strings.EqualFold(filepath.Ext(path), ".ipynb"):
		codeOf = codeCells
	case filepath.Base(path) == "pyproject.toml":
		codeOf = withoutOwnVersion
	default:
		return Input{}
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return Input{}
	}
	code, err := codeOf(data)
	if err != nil {
		return Input{}
	}
	return Input{Content: Content{SHA256: filelist.Hash(data)}, Code: filelist.Hash(code)}
}

// withoutOwnVersion returns the settings of a pyproject.toml, except the version number of the project itself.
func withoutOwnVersion(data []byte) ([]byte, error) {
	var settings map[string]any
	if err := toml.Unmarshal(data, &settings); err != nil {
		return nil, err
	}
	project, _ := settings["project"].(map[string]any)
	tools, _ := settings["tool"].(map[string]any)
	poetry, _ := tools["poetry"].(map[string]any)
	delete(project, "version")
	delete(poetry, "version")
	return json.Marshal(settings)
}

func codeCells(data []byte) ([]byte, error) {
	n, err := notebook.Parse(data)
	if err != nil {
		return nil, err
	}

	code := []byte(n.Language())
	for _, cell := range n.Cells {
		if cell.Type == "code" && strings.TrimSpace(string(cell.Source)) != "" {
			code = fmt.Appendf(code, "%q%q", cell.Source, cell.Metadata.Tags) // a tag can skip a cell
		}
	}
	return code, nil
}
