package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

var errNothingSaved = errors.New("the code wrote none of its checkpoint files")

// placeCheckpoint puts the files that an earlier part has saved into the working directory. They replace writable
// inputs. All get the time of the job's creation, by which findCheckpoint knows those that the code has not written.
func (a *Attempt) placeCheckpoint(ctx context.Context, d *definition.Definition, endings map[string]string) error {
	if len(a.lease.Checkpoint) == 0 {
		return nil
	}
	var paths []string
	for _, f := range a.lease.Checkpoint {
		if err := filelist.CheckPath(strings.TrimSuffix(f.Path, "/")); err != nil {
			return a.policyFailure(fmt.Errorf("%.200q of the checkpoint: %w", f.Path, err))
		}
		paths = append(paths, f.Path)
	}
	if err := d.CheckCheckpointPaths(paths, endings); err != nil {
		return a.policyFailure(err)
	}

	work, err := jobfile.OpenFolder(string(a.dir), a.dir.work())
	if err != nil {
		return preparationFailure(err)
	}
	defer work.Close()
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelMembers)
	for _, f := range a.lease.Checkpoint {
		g.Go(func() error { return a.placeSaved(gctx, work, f) })
	}
	return g.Wait()
}

func (a *Attempt) placeSaved(ctx context.Context, work *os.Root, f siteapi.File) error {
	if err := work.MkdirAll(path.Dir(f.Path), 0o700); err != nil {
		return preparationFailure(err)
	}
	if filelist.IsFolder(f.Path) {
		return nil
	}
	if err := fetchContent(ctx, a.rt.Client, a.rt.Cache, a.Ref(), f.SHA256, f.Size); err != nil {
		return fmt.Errorf("fetch %s of the checkpoint: %w", f.Path, err)
	}

	err := a.rt.Cache.Use(f.SHA256, func(src *os.File) error {
		if err := work.RemoveAll(f.Path); err != nil {
			return err
		}
		dst, err := work.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		return errors.Join(staging.CopyVerified(ctx, dst, src, f.SHA256), dst.Close(),
			work.Chtimes(f.Path, a.lease.Created, a.lease.Created))
	})
	if err == nil || ctx.Err() != nil || errors.Is(err, staging.ErrNotCached) { // then the step is repeated
		return err
	}
	return preparationFailure(err)
}

// findCheckpoint returns the files of the checkpoint, or none if the code has written none of them in this attempt.
// leftOut is for the message of the part, because a job shows only the notes of its last attempt. It is empty, or names
// the first file that a checkpoint cannot have.
func (a *Attempt) findCheckpoint(d *definition.Definition) (all []sentFile, leftOut string, err error) {
	isWritten := false
	readErr := a.readWork(d, func(work definition.WorkFolder, _ definition.Values) {
		var matches []definition.Match
		matches, err = d.MatchCheckpoint(work)
		for _, m := range matches {
			for _, l := range m.LeftOut {
				leftOut = cmp.Or(leftOut, fmt.Sprintf("; %.200q is not in the checkpoint, because %s", l.Path, l.Why))
			}
			for _, f := range m.Files {
				if f.Name != "" {
					err = fmt.Errorf("the name of the file %q cannot be stored", f.Name)
				}
				line := siteapi.ManifestFile{Output: definition.CheckpointOutput, Path: f.Path, Size: f.Size}
				all = append(all, sentFile{line, []byte(f.Target)})
				isWritten = isWritten || a.isWritten(work.FS, &all[len(all)-1])
			}
		}
	})
	if err := errors.Join(readErr, err); err != nil || !isWritten {
		return nil, leftOut, err
	}

	slices.SortFunc(all, func(a, b sentFile) int { return strings.Compare(a.Path, b.Path) })
	all = slices.CompactFunc(all, func(a, b sentFile) bool { return a.Path == b.Path })
	if len(all) > definition.MaxCheckpointFiles {
		return nil, leftOut, fmt.Errorf("it has %d files; the limit is %d", len(all), definition.MaxCheckpointFiles)
	}
	return all, leftOut, a.checkOutputLimits(all)
}

// isWritten reports whether a file is another one than placeCheckpoint has left.
func (a *Attempt) isWritten(work fs.FS, f *sentFile) bool {
	if filelist.IsFolder(f.Path) {
		return false
	}
	info, err := fs.Stat(work, f.localPath())
	return err != nil || info.ModTime().Unix() != a.lease.Created.Unix() || len(a.lease.Checkpoint) == 0
}

// sendCheckpoint sends the checkpoint of a part that has ended. An error means that the caller tries again later. If
// that is of no use, the manifest is empty, and the failure gets the reason.
func (a *Attempt) sendCheckpoint(ctx context.Context, stop *Failure) (manifest, error) {
	if !stop.HasCheckpoint {
		return manifest{}, nil
	}
	sent, err := manifest{}, errors.New("the coordinators have refused it")
	if a.incompleteTries < maxIncompleteTries {
		sent, err = a.trySendCheckpoint(ctx)
		if client.IsIncomplete(err) {
			a.incompleteTries++
		}
		var failure *Failure
		if ctx.Err() != nil || client.IsStale(err) || !errors.As(err, &failure) && !isLastingRefusal(err) {
			return sent, err
		}
	}
	stop.Message += fmt.Sprintf(", but its checkpoint could not be stored: %v", err)
	return manifest{}, nil
}

func (a *Attempt) trySendCheckpoint(ctx context.Context) (manifest, error) {
	bundle, err := a.loadDefinition(ctx)
	if err != nil {
		return manifest{}, err
	}
	files, _, err := a.findCheckpoint(bundle.Definition)
	if err != nil {
		return manifest{}, failf(definition.ClassLost, "%v", err)
	}
	if files, err = a.sendOutputs(ctx, files); err != nil {
		return manifest{}, err
	}
	a.keepResults(ctx, files) // the next part may run here
	return a.sendManifest(ctx, files)
}
