package project

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/partrecord"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file begins a later part of a script with checkpoints.

// PreviousPart returns the record of the part that a script continues, or nil if it starts afresh.
func (s Script) PreviousPart(d *definition.Definition) (*partrecord.Record, error) {
	if len(s.Lease.Checkpoint) > 0 {
		return nil, s.PolicyFailure(fmt.Errorf("the server sent a checkpoint for the script to continue from, but %w", partrecord.ErrUnknown))
	}
	if s.Lease.Continues == 0 {
		return nil, nil
	}

	previous, err := s.Parts.Get(siteapi.AttemptRef{Job: s.Lease.Job, Epoch: s.Lease.Continues}, signedRequest(&s.Lease, d))
	if errors.Is(err, partrecord.ErrUnknown) {
		return nil, s.PolicyFailure(fmt.Errorf("the script cannot continue from attempt %d, because %w", s.Lease.Continues, err))
	}
	if err != nil {
		return nil, job.PreparationFailure(err)
	}
	return previous, nil
}

// numberPart completes the plan of a part. previous may be nil.
func numberPart(p workspace.Part, previous *partrecord.Record) workspace.Part {
	p.End = batch.NoticeWallTime
	p.Notice = min(p.Notice, definition.ScriptNotice(p.Limit)) // a job can ask for less time than was signed
	p.Number = 1
	if previous != nil {
		p.Number = previous.Part + 1
		p.Progress = previous.Progress
	}
	return p
}

// continuePart ends the preparation of a later part.
func continuePart(ctx context.Context, r *workspace.Ready, previous *partrecord.Record) error {
	if err := r.Date(previous.InputTime); err != nil {
		return err
	}
	if err := restorePart(ctx, r, previous); err != nil {
		return err
	}
	return job.PreparationFailure(spreadAbove(r))
}

// restorePart repeats in the prepared working directory what the earlier parts have done.
func restorePart(ctx context.Context, r *workspace.Ready, previous *partrecord.Record) error {
	work, err := r.Dir.OpenFolder(r.Work())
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
	if err := r.PlaceSaved(ctx, work, files); err != nil {
		return err
	}

	for _, f := range previous.Files {
		name := path.Clean(string(f.Name))
		if err := errors.Join(work.Chtimes(name, time.Now(), time.Unix(0, f.Modified)), work.Chmod(name, f.Mode)); err != nil {
			return job.PreparationFailure(err)
		}
	}
	if err := restoreLinks(r, work, previous); err != nil {
		return job.PreparationFailure(err)
	}
	return restoreHome(ctx, r.Job, previous.Home)
}

func restoreLinks(r *workspace.Ready, work *os.Root, previous *partrecord.Record) error {
	for name, target := range previous.Links {
		if below, isInside := strings.CutPrefix(target, previous.Folder+"/"); isInside {
			target = string(r.Dir) + "/" + below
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

// Forget removes the records of a script that has completed, and old records of other jobs.
func (c *Copy) Forget(p workspace.Prepared, isCommitted bool) {
	if p.Part.Number == 0 {
		return
	}
	if isCommitted {
		c.Parts.Remove(c.Lease.Job)
	}
	c.Parts.Prune(time.Now())
}
