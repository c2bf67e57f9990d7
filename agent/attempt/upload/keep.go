package upload

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/stay"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file has the outputs of which the site keeps a copy: in the cache, or as the only one.

// maxKeptResults is how many outputs of one attempt are put into the cache.
const maxKeptResults = 1000

// SendAndKeep is Send for outputs that must not be lost, so it waits for room. It runs keepResults at the same time, so
// that the line is not idle during the copy.
func (u *Uploader) SendAndKeep(ctx context.Context, all job.Outputs) (sent Sent, err error) {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		u.keepResults(ctx, all.Dir, distinctFiles(all.Files))
		return nil
	})
	g.Go(func() (err error) {
		sent, err = u.sendWhenRoom(ctx, all)
		return err
	})
	err = g.Wait()
	return sent, err
}

// keepResults copies outputs to the cache, for jobs that have them as inputs. It is called before the commit, because
// such a job can arrive right after it. The attempt does not depend on its success.
func (u *Uploader) keepResults(ctx context.Context, work string, files []job.Output) {
	room := u.Cache.RoomForResults()
	for _, m := range files[:min(len(files), maxKeptResults)] {
		if m.Size > room || m.IsHomeArchive() {
			continue
		}
		room -= m.Size
		f, _, err := u.Dir.Open(filepath.Join(work, m.LocalPath()))
		if err == nil {
			err = errors.Join(u.Cache.Keep(ctx, m.SHA256, m.Size, f), f.Close())
		}
		if err != nil {
			u.Logger.Info("cannot keep the outputs in the cache; a later job that needs them must download them", "error", err)
			return
		}
	}
}

// KeepAtSite keeps the outputs that are to stay at the site, and returns the lines of the manifest with these marked.
// An output for which there is no room is sent like all others, with a note.
func (u *Uploader) KeepAtSite(ctx context.Context, all job.Outputs, room stay.Room) ([]job.Output, error) {
	lines := all.Files
	bundle, err := u.Definition(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range bundle.Definition.Outputs {
		if !o.Stay {
			continue
		}
		lines = slices.Clone(lines)
		var files []stay.File
		var fileLines []*job.Output
		for i := range lines {
			if f := &lines[i]; f.Output == o.Name && !filelist.IsFolder(f.Path) {
				path := filepath.Join(all.Dir, f.LocalPath())
				files, fileLines = append(files, stay.File{Folder: string(u.Dir), Path: path, Size: f.Size}), append(fileLines, f)
			}
		}
		if len(files) == 0 {
			continue
		}

		ref := siteapi.StayRef{Job: u.Lease.Job, Epoch: u.Lease.Epoch, Output: o.Name}
		hashes, err := u.Stays.Keep(ctx, ref, files, room)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			u.Notes.Add("output %s was uploaded instead of being kept at the site: %v", o.Name, err)
		}
		for i, sum := range hashes {
			fileLines[i].SHA256, fileLines[i].Stays = sum, true
		}
	}
	return lines, nil
}
