package attempt

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/partrecord"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// previousPart returns the record of the part that a script continues, or nil if it starts afresh.
func (a *Attempt) previousPart(d *definition.Definition) (*partrecord.Record, error) {
	if d.Script == nil {
		return nil, nil
	}
	if len(a.Lease.Checkpoint) > 0 {
		return nil, a.PolicyFailure(fmt.Errorf("the server sent a checkpoint for the script to continue from, but %w", partrecord.ErrUnknown))
	}
	if a.Lease.Continues == 0 {
		return nil, nil
	}

	previous, err := a.rt.Parts.Get(siteapi.AttemptRef{Job: a.Lease.Job, Epoch: a.Lease.Continues}, a.signedRequest(d))
	if errors.Is(err, partrecord.ErrUnknown) {
		return nil, a.PolicyFailure(fmt.Errorf("the script cannot continue from attempt %d, because %w", a.Lease.Continues, err))
	}
	if err != nil {
		return nil, job.PreparationFailure(err)
	}
	return previous, nil
}

// restorePart repeats in the prepared working directory what the earlier parts have done. It comes before spreadAbove.
func (a *Attempt) restorePart(ctx context.Context, previous *partrecord.Record) error {
	if previous == nil {
		return nil
	}
	work, err := a.Dir.OpenFolder(a.work())
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer work.Close()

	for _, p := range previous.Removed {
		if err := work.RemoveAll(path.Clean(p)); err != nil {
			return job.PreparationFailure(err)
		}
	}

	var files []siteapi.SavedFile
	for _, f := range previous.Files {
		files = append(files, siteapi.SavedFile{File: siteapi.File{Path: string(f.Name), SHA256: f.SHA256, Size: f.Size}})
	}
	if err := a.placeAllSaved(ctx, work, files); err != nil {
		return err
	}

	for _, f := range previous.Files {
		name := path.Clean(string(f.Name))
		if err := errors.Join(work.Chtimes(name, time.Now(), time.Unix(0, f.Modified)), work.Chmod(name, f.Mode)); err != nil {
			return job.PreparationFailure(err)
		}
	}
	if err := a.restoreLinks(work, previous); err != nil {
		return job.PreparationFailure(err)
	}
	return a.restoreHome(ctx, previous.Home)
}

func (a *Attempt) restoreLinks(work *os.Root, previous *partrecord.Record) error {
	for name, target := range previous.Links {
		if below, isInside := strings.CutPrefix(target, previous.Folder+"/"); isInside {
			target = string(a.Dir) + "/" + below
		}
		if err := work.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		if err := work.RemoveAll(name); err != nil {
			return err
		}
		if err := work.Symlink(target, name); err != nil {
			return err
		}
	}
	return nil
}

// restoreHome is the reverse of packHome.
func (a *Attempt) restoreHome(ctx context.Context, archive siteapi.File) error {
	if archive.SHA256 == "" {
		return nil
	}
	if err := a.Fetch(ctx, archive.SHA256, archive.Size); err != nil {
		return fmt.Errorf("fetch the home directory of the previous part: %w", err)
	}
	home, err := a.Dir.OpenFolder(a.Dir.Home())
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer home.Close()

	err = a.rt.Cache.Use(archive.SHA256, func(f *os.File) error {
		if err := staging.CopyVerified(ctx, io.Discard, f, archive.SHA256); err != nil {
			return err
		}
		return unpackHome(home, tar.NewReader(io.NewSectionReader(f, 0, archive.Size)))
	})
	return restoreFailure(ctx, err)
}

func unpackHome(home *os.Root, archive *tar.Reader) error {
	for {
		header, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		if err := home.MkdirAll(path.Dir(header.Name), 0o700); err != nil {
			return err
		}
		f, err := home.OpenFile(header.Name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o700) // the archive does not mark programs
		if err != nil {
			return err
		}
		_, err = io.Copy(f, archive)
		if err := errors.Join(err, f.Close(), home.Chtimes(header.Name, time.Now(), header.ModTime)); err != nil {
			return err
		}
	}
}

// forgetParts removes the records of a script that has completed, and old records of other jobs.
func (a *Attempt) forgetParts(hasCompleted bool) {
	if a.data.Part.Number == 0 {
		return
	}
	if hasCompleted {
		a.rt.Parts.Remove(a.Lease.Job)
	}
	a.rt.Parts.Prune(time.Now())
}
