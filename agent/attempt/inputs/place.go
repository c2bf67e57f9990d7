package inputs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/agent/unpack"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// Placed describes the inputs in the working directory.
type Placed struct {
	Paths     map[string][]string // by role, relative to the working directory
	Transfers []siteapi.Transfer  // in the order of the lease
	Endings   map[string]string   // see definition.WorkFolder
	ListSize  int64               // the argument of Paths

	// DataFolders are the folders of this machine that inputs link to, as absolute paths without links. The code must
	// see them at the same paths, read-only.
	DataFolders []string
	Linked      []Linked
	Folder      script.Folder // of a script, with the files of its row
}

// input is one file of the lease while it is placed.
type input struct {
	siteapi.Input
	def        *definition.Input
	permission *job.Permission
	budget     *unpack.Budget
	path       string // in the working directory, absolute

	folderProblem string // see directoryProblem

	transfer   siteapi.Transfer
	dataFolder string   // that path links to; empty: it is no link
	dataFile   string   // in that folder; empty for a directory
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

func (s *Stager) placeAll(ctx context.Context, bundle *definition.Bundle, site *job.Permission, work string) (*Placed, error) {
	placed := &Placed{Paths: map[string][]string{}, Endings: map[string]string{}}
	var all []*input
	budget := &unpack.Budget{MaxBytes: site.MaxUnpacked, Compose: bundle.Definition.Format >= 2, Room: s.growBy}
	for i, in := range s.Lease.Inputs {
		def := bundle.Definition.Input(in.Name)
		if def == nil {
			return nil,
				job.Failf(definition.ClassSiteTransient, "the coordinators sent the job with an input %q, but the "+
					"code's definition does not declare that input", in.Name)
		}
		at := arrivalPath(i)
		if bundle.Definition.Format < 2 {
			at = def.NumberedPath(in.FileName, i)
			placed.Paths[def.Name] = append(placed.Paths[def.Name], at)
		}
		all = append(all, &input{
			Input: in, def: def, permission: site, budget: budget, path: filepath.Join(work, at),
			folderProblem: directoryProblem(bundle.Definition, def),
		})
	}

	s.prefetchInputs(ctx)
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(job.ParallelFetches)
	if bundle.Definition.Script != nil {
		g.Go(func() error { return s.placeScript(gctx, bundle, work, all, placed) })
	}
	for _, in := range all {
		if !isOfRow(bundle.Definition, in.def) {
			g.Go(func() error { return s.placeInput(gctx, in) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if err := checkFileCounts(all); err != nil {
		return nil, err
	}
	if bundle.Definition.Format >= 2 {
		if err := s.nameInputs(bundle, work, all, placed); err != nil {
			return nil, job.PreparationFailure(err)
		}
	}
	var err error
	if placed.ListSize, err = s.writeInputList(bundle.Definition, work); err != nil {
		return nil, job.PreparationFailure(err)
	}

	for _, in := range all {
		placed.Transfers = append(placed.Transfers, in.transfer)
		if in.dataFile != "" {
			placed.Linked = append(placed.Linked, Linked{in.Name, in.dataFile, in.transfer.SHA256})
		}
		if in.dataFolder != "" && !slices.Contains(placed.DataFolders, in.dataFolder) {
			placed.DataFolders = append(placed.DataFolders, in.dataFolder)
		}
	}
	return placed, nil
}

func (s *Stager) placeInput(ctx context.Context, in *input) error {
	in.transfer = siteapi.Transfer{
		Name: in.Name, Files: 1, Protocol: "https", Start: time.Now().UTC(), Bytes: in.Size, SHA256: in.SHA256,
	}
	if in.ListSize > 0 {
		return s.placeFolder(ctx, in)
	}
	if in.URL == "" && s.Stays.Has(in.SHA256) {
		in.transfer.Protocol = "file"
		defer transfer.MeterOf(ctx).Add(in.Size)
		return s.placeCached(ctx, in)
	}
	if in.URL == "" && s.skipsCache && !in.def.Unpack && !s.Cache.Has(in.SHA256) {
		return s.placePastCache(ctx, in)
	}
	if in.URL == "" {
		err := s.Fetch(ctx, in.SHA256, in.Size)
		if job.IsShortage(err) && !in.def.Unpack {
			return s.placePastCache(ctx, in)
		}
		if err != nil {
			return fmt.Errorf("fetch input %s: %w", in.Name, err)
		}
		return s.placeCached(ctx, in)
	}
	return s.placeByURL(ctx, in)
}

// placePastCache is for a disk that may have room for one copy of an input, but not for two.
func (s *Stager) placePastCache(ctx context.Context, in *input) error {
	var fetchErr error
	err := s.copyInput(in, func(dst *os.File) error {
		fetchErr = FetchPastCache(ctx, s.Job, dst, in.SHA256, in.Size)
		return nil
	})
	if fetchErr != nil {
		return fmt.Errorf("fetch input %s: %w", in.Name, fetchErr)
	}
	in.transfer.End = time.Now().UTC()
	return placeFailure(ctx, in, err)
}

// placeCached gives the job a file of the cache.
func (s *Stager) placeCached(ctx context.Context, in *input) error {
	in.transfer.End = time.Now().UTC()
	if !in.def.Unpack {
		return placeFailure(ctx, in, s.copyInput(in, func(dst *os.File) error {
			_, err := s.copyFile(ctx, dst, in.transfer.SHA256)
			return err
		}))
	}

	err := s.useFile(in.transfer.SHA256, func(src *os.File) error {
		if err := staging.CopyVerified(ctx, io.Discard, src, in.transfer.SHA256); err != nil {
			return err
		}
		return s.unpackInput(ctx, in, src)
	})
	return placeFailure(ctx, in, err)
}

func (s *Stager) copyInput(in *input, fill func(dst *os.File) error) error {
	dst, err := jobfile.Create(string(s.Dir), in.path, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(fill(dst), dst.Chmod(in.mode()), dst.Close())
}

func (s *Stager) unpackInput(ctx context.Context, in *input, src *os.File) error {
	dst, err := jobfile.CreateFolder(string(s.Dir), in.path)
	if err != nil {
		return err
	}
	defer dst.Close()
	err = s.unpackInto(ctx, dst, in, src)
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

// unpackInto unpacks an input, and adds a note on how the folder differs from the archive.
func (s *Stager) unpackInto(ctx context.Context, dst *os.Root, in *input, src *os.File) error {
	changes, err := unpack.Into(ctx, dst, io.NewSectionReader(src, 0, in.transfer.Bytes), in.budget)
	if changes.LeftOut > 0 {
		s.Notes.AddAs(siteapi.NoteInput, "input %s: macOS metadata files (__MACOSX, .DS_Store, ._*) were not unpacked", in.Name)
	}
	if changes.Composed > 0 {
		s.Notes.AddAs(siteapi.NoteInput, "input %s: accented letters in file names were normalised (Unicode NFC)", in.Name)
	}
	if changes.Guessed != "" {
		s.Notes.AddAs(siteapi.NoteInput,
			"input %s: the zip file does not say how its file names are encoded, so they were read as code page "+
				"437, for example %.100q. If the letters are wrong, pack the files with tar, or use UTF-8 names",
			in.Name, changes.Guessed)
	}
	return err
}

// prefetchInputs is prefetch for the inputs, and for the lists of those that are folders.
func (s *Stager) prefetchInputs(ctx context.Context) {
	var files []siteapi.File
	for _, in := range s.Lease.Inputs {
		if in.URL == "" && !s.Stays.Has(in.SHA256) {
			files = append(files, siteapi.File{SHA256: in.SHA256, Size: cmp.Or(in.ListSize, in.Size)})
		}
	}
	s.Prefetch(ctx, files)
}

// useFile reads a file of a result that has stayed here, or else of the cache.
func (s *Stager) useFile(sum string, read func(*os.File) error) error {
	if s.Stays.Has(sum) {
		return s.Stays.Use(sum, read)
	}
	return s.Cache.Use(sum, read)
}

// copyFile writes such a file into an empty file, and returns its size.
func (s *Stager) copyFile(ctx context.Context, dst *os.File, sum string) (size int64, err error) {
	if !s.Stays.Has(sum) {
		return s.Cache.CopyTo(ctx, dst, sum)
	}
	err = s.Stays.Use(sum, func(src *os.File) error {
		if info, err := src.Stat(); err == nil {
			size = info.Size()
		}
		return staging.CopyVerified(ctx, dst, src, sum)
	})
	return size, err
}

// hasOpenPaths reports whether the job has inputs whose paths the definition does not fix.
func hasOpenPaths(lease *siteapi.Lease, d *definition.Definition) bool {
	return slices.ContainsFunc(lease.Inputs, func(in siteapi.Input) bool {
		def := d.Input(in.Name)
		return def != nil && (in.ListSize > 0 || def.Unpack || def.KeepEnding || def.KeepsNames())
	})
}

// writeInputList stores which paths the working directory has when the inputs are placed, and returns the size of
// that list. Afterwards, the code's files could not be distinguished from them.
func (s *Stager) writeInputList(d *definition.Definition, dir string) (size int64, err error) {
	if !hasOpenPaths(&s.Lease, d) {
		return 0, nil
	}
	work, err := s.Dir.OpenFolder(dir)
	if err != nil {
		return 0, err
	}
	defer work.Close()

	var list []byte
	err = fs.WalkDir(jobfile.FS(work), ".", func(p string, _ fs.DirEntry, err error) error {
		list = append(append(list, p...), 0)
		return err
	})
	if err != nil {
		return 0, err
	}
	return int64(len(list)), s.Dir.WriteBeforeStart(s.Dir.OwnFile(jobdir.InputListFile), list)
}

// Paths returns the paths of the inputs, or nil if they are not known.
func Paths(j *job.Job, d *definition.Definition, listSize int64) map[string]bool {
	paths := map[string]bool{}
	if !hasOpenPaths(&j.Lease, d) {
		for _, in := range j.Lease.Inputs {
			if def := d.Input(in.Name); def != nil {
				paths[def.File] = true
			}
		}
		return paths
	}

	list := make([]byte, listSize)
	f, _, err := j.Dir.Open(j.Dir.OwnFile(jobdir.InputListFile))
	if err != nil { // an older agent has prepared the job
		return nil
	}
	defer f.Close()
	if _, err := io.ReadFull(f, list); err != nil || len(list) == 0 {
		return nil
	}
	for p := range strings.SplitSeq(string(list), "\x00") {
		paths[p] = true
	}
	return paths
}
