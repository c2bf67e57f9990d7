// Package project is the workspace of a script that runs in a copy of its project. Its results are all files that it has
// written, and it reports which files it has read and removed. Script has the steps that a script in place needs too.
package project

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"sync"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// Copy implements workspace.Workspace and workspace.Checkpointer.
type Copy struct {
	Script

	held       observe.Held // opened by markFiles
	ownReading sync.Mutex   // held while the agent reads a file whose access time counts
}

func New(stager *inputs.Stager, attempts workspace.Attempts) *Copy {
	return &Copy{Script: NewScript(stager, attempts)}
}

func (c *Copy) Prepare(ctx context.Context, b *definition.Bundle, site *job.Permission) (*workspace.Ready, error) {
	d := b.Definition
	previous, err := c.PreviousPart(d)
	if err != nil {
		return nil, err
	}
	filled, err := c.Fill(ctx, b, site)
	if err != nil {
		return nil, err
	}
	if d.Checkpoint != nil {
		filled.Part = numberPart(filled.Part, previous)
	}

	described, err := c.Describe(filled, "./"+filepath.Join(filled.Nest, d.Script.Directory)) // a container has another path
	if err != nil {
		return nil, err
	}
	described.SubmitDir = filepath.Join(described.Work(), d.Script.Directory)
	described.StartDir = filepath.Join(described.SubmitDir, cmp.Or(d.OwnSite().Slurm, new(definition.ScriptSlurm)).Directory)
	if err := checkBatchLines(described); err != nil {
		return nil, err
	}

	if !c.IgnoreReads {
		c.WatchReads()
	}
	if earlier := c.findInterrupted(d); earlier != nil {
		return c.continueInterrupted(ctx, described, earlier)
	}
	if previous != nil {
		return continuePart(ctx, described, previous)
	}
	return StartAfresh(described)
}

func (c *Copy) EndPreparation(ctx context.Context, r *workspace.Ready) (workspace.Prepared, error) {
	if err := c.markFiles(ctx, r); err != nil || ctx.Err() != nil {
		return r.Prepared, cmp.Or(context.Cause(ctx), job.PreparationFailure(err))
	}
	if r.Interrupted == nil && r.Bundle.Definition.Checkpoint == nil {
		r.SetFence(ctx)
	}
	return r.Prepared, nil
}

func (c *Copy) Written(ctx context.Context, b *definition.Bundle, on *workspace.OnDisk) ([]workspace.WrittenFile, error) {
	d := b.Definition
	if d.OwnSite().Results != "" {
		return nil, workspace.ErrKeptAtSite
	}
	given, _, err := inputs.ScriptFolder(ctx, c.Job, b)
	if err != nil {
		return nil, c.WithoutDetails("cannot load the list of the job's files", err)
	}

	received := workspace.Received{Start: path.Join(on.Nest, d.Script.Directory), Sizes: map[string]int64{}}
	for _, f := range given {
		received.Sizes[path.Join(on.Nest, script.ResultPath("", f.Path))] = f.Size
	}
	received.Unchanged = func(work definition.WorkFolder) (paths []string) {
		_, unwritten := chainedInputs(work, d.Script.Directory, on.InputTime)
		for _, p := range append(unwritten, siteapi.ProvenanceFile, siteapi.HomePath) {
			if !filelist.IsFolder(p) {
				paths = append(paths, path.Join(on.Nest, p))
			}
		}
		return paths
	}
	return on.FindWritten(d, received)
}

func (c *Copy) Collect(ctx context.Context, b *definition.Bundle, e *workspace.Ended) (workspace.Collected, error) {
	compared, err := Compare(ctx, b, e, func(name string) (*os.Root, error) { return folderOfLog(e, b.Definition, name) })
	if err != nil {
		return workspace.Collected{}, err
	}
	return compared.Collect(ctx)
}
