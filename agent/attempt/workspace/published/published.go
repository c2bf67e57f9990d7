// Package published is the workspace of a published code. The working directory has the files of its definition, and its
// inputs at the paths that the definition gives them. Its results are the outputs that the definition declares.
package published

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// Workspace implements workspace.Workspace and workspace.Checkpointer.
type Workspace struct {
	workspace.Defaults
	stager *inputs.Stager
}

func New(stager *inputs.Stager) *Workspace { return &Workspace{stager: stager} }

func (w *Workspace) Prepare(ctx context.Context, b *definition.Bundle, site *job.Permission) (*workspace.Ready, error) {
	empty, err := workspace.Create(ctx, w.stager.Job, b, site, "", nil)
	if err != nil {
		return nil, err
	}
	if err := placeDefinitionFiles(empty); err != nil {
		return nil, err
	}
	filled, err := empty.Fill(ctx, w.stager)
	if err != nil {
		return nil, err
	}
	secrets, err := b.Definition.SecretsJSON(filled.Given.Values)
	if err != nil {
		return nil, err
	}
	described, err := filled.Describe(secrets)
	if err != nil {
		return nil, err
	}
	ready, err := dateBeforeCheckpoint(described)
	if err != nil {
		return nil, err
	}
	ready.Restored, err = placeCheckpoint(ctx, &ready.OnDisk, b.Definition)
	return ready, err
}

// placeDefinitionFiles writes the files of the definition to the working directory.
func placeDefinitionFiles(e *workspace.Empty) error {
	for _, f := range e.Bundle.Files {
		if f.Path == definition.MainFile {
			continue
		}
		mode := fs.FileMode(0o400)
		if isProgram, err := f.IsProgram(); err != nil {
			return err
		} else if isProgram {
			mode = 0o500
		}
		file, err := jobfile.Create(string(e.Dir), filepath.Join(e.Work(), f.Path), mode)
		if err == nil {
			err = errors.Join(f.CopyTo(file), file.Close())
		}
		if err != nil {
			return job.PreparationFailure(err)
		}
	}
	return nil
}

func (w *Workspace) EndPreparation(ctx context.Context, r *workspace.Ready) (workspace.Prepared, error) {
	if len(r.Lease.Inputs) > 0 && r.Bundle.Definition.Checkpoint == nil {
		r.SetFence(ctx)
	}
	return r.Prepared, nil
}

func (w *Workspace) Written(_ context.Context, b *definition.Bundle, on *workspace.OnDisk) ([]workspace.WrittenFile, error) {
	return on.FindWritten(b.Definition, workspace.Received{})
}

func (w *Workspace) Collect(_ context.Context, b *definition.Bundle, e *workspace.Ended) (workspace.Collected, error) {
	d := b.Definition
	return e.MatchOutputs(d, func(work definition.WorkFolder, values definition.Values) ([]definition.Match, error) {
		noteLackingResults(e, d, values)
		return d.MatchOutputs(work, values)
	})
}

// lackingResult is what the runner of an imported code prints when its script has ended. The runner is a file of
// published definitions, so it cannot be taught another way to say it.
var lackingResult = lazyregexp.New(`(?m)The result (\w+) lacks (.+), which is not in the folder of the job\.$`)

// maxLackingResults is how many bytes at the end of the standard error are searched for lackingResult.
const maxLackingResults = 256 << 10

// noteLackingResults names the files that an imported code has left out, because their names have variables and lead
// out of the working directory.
func noteLackingResults(e *workspace.Ended, d *definition.Definition, values definition.Values) {
	if d.Opus == nil {
		return
	}
	printed := map[string][]string{}
	for _, m := range lackingResult.FindAllStringSubmatch(string(e.Dir.ReadEnd(e.Dir.ErrorLog(), 0, maxLackingResults)), -1) {
		printed[m[1]] = append(printed[m[1]], m[2])
	}

	var lacking []string
	for i := range d.Outputs {
		o := &d.Outputs[i]
		files := printed[o.Name]
		if files != nil {
			e.Lacks("the result %s lacks %.300q, because that path is outside the working directory", o.Name, filepath.Base(files[0]))
		} else { // the script may have sent its standard error elsewhere
			files = slices.DeleteFunc(d.LateFiles(o, values), filepath.IsLocal)
		}
		for _, file := range files {
			lacking = append(lacking, strconv.Quote(filepath.Base(file))+" of result "+o.Name)
		}
	}
	e.Notes.List("not delivered, because the path is outside the working directory", lacking, "")
}
