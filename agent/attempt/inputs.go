package attempt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/agent/unpack"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// placedInputs are the inputs in the working directory.
type placedInputs struct {
	paths     map[string][]string // by role, relative to the working directory
	transfers []siteapi.Transfer  // in the order of the lease
	endings   map[string]string   // see definition.WorkFolder
	listSize  int64               // see writeInputList

	// dataFolders are the folders of this machine that inputs link to, as absolute paths without links. The code must
	// see them at the same paths, read-only.
	dataFolders []string
	linked      []linkedFile
	packages    string // see entryData
	folder      script.Folder
}

// input is one file of the lease while it is placed.
type input struct {
	siteapi.Input
	def        *definition.Input
	permission *job.Permission
	budget     *unpack.Budget
	path       string // in the working directory, absolute

	transfer   siteapi.Transfer
	dataFolder string   // that path links to; empty: it is no link
	dataFile   string   // in that folder
	sourceName string   // that the server of a URL gives the file; not safe as a path; may be empty
	items      []string // of a folder whose items count one by one, relative to path

	linkedNames []string // of the files of a DataLink answer that has several; they are at path/0, path/1 and so on
}

func (in *input) mode() os.FileMode {
	if in.def.Writable {
		return 0o644
	}
	return 0o444
}

// placeInputs puts the inputs into the working directory.
func (a *Attempt) placeInputs(
	ctx context.Context, bundle *definition.Bundle, permission job.Permission,
) (*placedInputs, error) {
	placed := &placedInputs{paths: map[string][]string{}, endings: map[string]string{}}
	var all []*input
	budget := &unpack.Budget{MaxBytes: permission.MaxUnpacked, Compose: bundle.Definition.Format >= 2}
	for i, in := range a.Lease.Inputs {
		def := bundle.Definition.Input(in.Name)
		if def == nil {
			return nil,
				job.Failf(definition.ClassSiteTransient, "the coordinators sent the job with an input %q, but the "+
					"code's definition does not declare that input", in.Name)
		}
		at := arrivalPath(i)
		if bundle.Definition.Format < 2 {
			at = def.NumberedPath(in.FileName, i)
			placed.paths[def.Name] = append(placed.paths[def.Name], at)
		}
		all = append(all, &input{
			Input: in, def: def, permission: &permission, budget: budget, path: filepath.Join(a.work(), at),
		})
	}

	ctx, stop := a.rt.Client.ShowTransfer(ctx, a.Ref(), "fetched", a.inputBytes()+a.folderBytes(bundle))
	defer stop()
	a.prefetchInputs(ctx)
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(job.ParallelFetches)
	if bundle.Definition.Script != nil {
		g.Go(func() error { return a.placeScript(gctx, bundle, all, placed) })
	}
	for _, in := range all {
		if !isOfRow(bundle.Definition, in.def) {
			g.Go(func() error { return a.placeInput(gctx, in) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if err := checkFileCounts(all); err != nil {
		return nil, err
	}
	if bundle.Definition.Format >= 2 {
		if err := a.nameInputs(bundle, all, placed); err != nil {
			return nil, job.PreparationFailure(err)
		}
	}
	placed.seenFrom(bundle.Definition.Script)
	var err error
	if placed.listSize, err = a.writeInputList(bundle.Definition); err != nil {
		return nil, job.PreparationFailure(err)
	}

	for _, in := range all {
		placed.transfers = append(placed.transfers, in.transfer)
		if in.dataFile != "" {
			placed.linked = append(placed.linked, linkedFile{in.Name, in.dataFile, in.transfer.SHA256})
		}
		if in.dataFolder != "" && !slices.Contains(placed.dataFolders, in.dataFolder) {
			placed.dataFolders = append(placed.dataFolders, in.dataFolder)
		}
	}
	return placed, nil
}

func (a *Attempt) placeInput(ctx context.Context, in *input) error {
	in.transfer = siteapi.Transfer{
		Name: in.Name, Files: 1, Protocol: "https", Start: now(), Bytes: in.Size, SHA256: in.SHA256,
	}
	if in.ListSize > 0 {
		return a.placeFolder(ctx, in)
	}
	if in.URL == "" && a.rt.Stays.Has(in.SHA256) {
		in.transfer.Protocol = "file"
		defer transfer.MeterOf(ctx).Add(in.Size)
		return a.placeCached(ctx, in)
	}
	if in.URL == "" && a.hasLackedRoom() && !in.def.Unpack && !a.rt.Cache.Has(in.SHA256) {
		return a.placePastCache(ctx, in)
	}
	if in.URL == "" {
		if err := a.Fetch(ctx, in.SHA256, in.Size); err != nil {
			return fmt.Errorf("fetch input %s: %w", in.Name, err)
		}
		return a.placeCached(ctx, in)
	}

	f, folder, err := a.openData(in)
	if err != nil {
		return err
	}
	if f != nil {
		defer f.Close()
		return a.placeData(ctx, in, f, folder)
	}

	return a.download(ctx, in)
}

// placePastCache is for a disk that may have room for one copy of an input, but not for two.
func (a *Attempt) placePastCache(ctx context.Context, in *input) error {
	var fetchErr error
	err := a.copyInput(in, func(dst *os.File) error {
		fetchErr = a.fetchPastCache(ctx, dst, in.SHA256, in.Size)
		return nil
	})
	if fetchErr != nil {
		return fmt.Errorf("fetch input %s: %w", in.Name, fetchErr)
	}
	in.transfer.End = now()
	return placeFailure(ctx, in, err)
}

// placeCached gives the job a file of the cache.
func (a *Attempt) placeCached(ctx context.Context, in *input) error {
	in.transfer.End = now()
	if !in.def.Unpack {
		return placeFailure(ctx, in, a.copyInput(in, func(dst *os.File) error {
			_, err := a.copyFile(ctx, dst, in.transfer.SHA256)
			return err
		}))
	}

	err := a.useFile(in.transfer.SHA256, func(src *os.File) error {
		if err := staging.CopyVerified(ctx, io.Discard, src, in.transfer.SHA256); err != nil {
			return err
		}
		return a.unpackInput(ctx, in, src)
	})
	return placeFailure(ctx, in, err)
}

func (a *Attempt) copyInput(in *input, fill func(dst *os.File) error) error {
	dst, err := jobfile.Create(string(a.Dir), in.path, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(fill(dst), dst.Chmod(in.mode()), dst.Close())
}

func (a *Attempt) unpackInput(ctx context.Context, in *input, src *os.File) error {
	dst, err := jobfile.CreateFolder(string(a.Dir), in.path)
	if err != nil {
		return err
	}
	defer dst.Close()
	err = a.unpackInto(ctx, dst, in, src)
	if err == nil && in.def.Writable {
		err = makeWritable(dst)
	}
	return err
}

// placeFailure returns what an error in placing an input means for the attempt, or nil if there is no error.
func placeFailure(ctx context.Context, in *input, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("input %s: %w", in.Name, err)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, unpack.ErrInvalid):
		return job.FailInputf(definition.ClassUser, "%v", err)
	case errors.Is(err, unpack.ErrTooLarge): // another site may have a higher limit
		return job.Failf(definition.ClassSiteTransient, "%v", err).WithCode(siteapi.FailureInputTooLarge)
	}
	return job.PreparationFailure(err)
}
