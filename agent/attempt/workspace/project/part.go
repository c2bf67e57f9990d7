package project

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/partrecord"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file ends a part of a script with checkpoints, and begins the next one. The manifest of such a checkpoint is that
// of ordinary outputs, so it becomes the job's results if no part follows.

// EndOfPart accepts any exit status: after the interruption, none means that the script has finished.
func (c *Copy) EndOfPart(_ context.Context, _ *definition.Bundle, e *workspace.Ended) error {
	end := e.End
	notice := batch.ReadNotice(e.Dir.Meta())
	if notice == "" {
		return nil
	}
	if end.Cause != batch.Exited && end.Cause != batch.Preempted && end.Cause != batch.OverRunLimit {
		return nil
	}

	exit, err := batch.ReadExit(e.Dir.Meta())
	if err != nil || exit.Error != "" {
		return lastPart(e, "the job was killed before its files were written to disk")
	}

	// A pool of Python can hang after Ctrl-C, and a preemption without a grace time sends TERM to all processes. Without
	// Consort, the user would start such a script again with the files that it has left.
	signal := syscall.Signal(exit.Signal())
	isKilled := signal == syscall.SIGKILL || signal == syscall.SIGTERM || end.Cause == batch.OverRunLimit
	message := "stopped " + e.WhyStopped(notice)
	if isKilled || batch.ReadLeftovers(e.Dir.Meta()) != nil {
		const killed = "processes were killed before they had closed their files, so a file may be incomplete"
		e.Notes.AddAs(siteapi.NoteDoubt, killed)
		message += "; " + killed
	}
	return &job.Failure{Class: definition.ClassStopped, Message: message, HasCheckpoint: true}
}

// lastPart returns the Failure of a part from which the script cannot continue. A part that the site has cut short is
// repeated instead, like any preempted job.
func lastPart(e *workspace.Ended, format string, args ...any) *job.Failure {
	why := fmt.Sprintf(format, args...)
	notice := batch.ReadNotice(e.Dir.Meta())
	if notice != batch.NoticeWallTime && e.End.Cause != batch.OverRunLimit {
		return job.Failf(definition.ClassPreempted, "part %d was stopped %s, and %s", e.Part.Number, e.WhyStopped(notice), why)
	}
	return job.RunLimitFailure(" of %s in part %d, and %s",
		config.Duration(e.RunLimit()).Text(), e.Part.Number, why)
}

// CollectPart returns all that the script has written.
func (c *Copy) CollectPart(ctx context.Context, b *definition.Bundle, e *workspace.Ended) ([]job.Output, error) {
	return e.RequireComplete(c.Collect(ctx, b, e))
}

// PartStored records the part for the next one, unless no part can follow.
func (c *Copy) PartStored(
	ctx context.Context, b *definition.Bundle, e *workspace.Ended, stop job.Failure, sent []job.Output,
) (*job.Failure, error) {
	d := b.Definition
	given, _, err := inputs.ScriptFolder(ctx, c.Job, b)
	if err != nil {
		return nil, err
	}

	progress := progressOf(d.Checkpoint, given, sent)
	if progress == "" || progress == e.Part.Progress {
		return lastPart(e, "that part did not change any file that matches --checkpoint %s", typedPatterns(d)), nil
	}
	if e.Part.Number >= d.Checkpoint.Parts {
		return job.RunLimitFailure(": part %d was %s, and --max-parts allows no further part", e.Part.Number, stop.Message), nil
	}
	return &stop, recordPart(e, d, given, sent, progress)
}

func (c *Copy) PartLost(e *workspace.Ended, _ job.Failure, cause error) *job.Failure {
	return lastPart(e, "its files could not be stored: %v", cause)
}

// progressOf returns a hash of the checkpoint files whose content the script has not received, or "" if there are none.
func progressOf(c *definition.Checkpoint, given script.Folder, written []job.Output) string {
	received := map[string]string{}
	for _, f := range given {
		received[f.Path] = f.SHA256
	}

	var lines []string
	for _, f := range written {
		if f.SHA256 != received[f.Path] && !f.IsHomeArchive() && c.Covers(f.Path) {
			lines = append(lines, f.SHA256+f.Path)
		}
	}
	if lines == nil {
		return ""
	}
	slices.Sort(lines)
	return filelist.Hash([]byte(strings.Join(lines, "\x00")))
}

func typedPatterns(d *definition.Definition) string {
	var quoted []string
	for _, pattern := range d.Checkpoint.Files {
		quoted = append(quoted, strconv.Quote(script.ResultPath(d.Script.Directory, pattern)))
	}
	return strings.Join(quoted, " or ")
}

// signedRequest returns partrecord.Record.Request.
func signedRequest(l *siteapi.Lease, d *definition.Definition) string {
	return l.Definition.Digest + " " + script.Request(d, l.Parameters, l.Inputs) + " " + l.Owner
}

func recordPart(e *workspace.Ended, d *definition.Definition, given script.Folder, written []job.Output, progress string) error {
	r := &partrecord.Record{
		Request: signedRequest(&e.Lease, d), Part: e.Part.Number, Progress: progress,
		InputTime: e.InputTime, Folder: string(e.Dir),
	}
	written, home := job.CutHomeArchive(written)
	if home != nil {
		r.Home = siteapi.File{SHA256: home.SHA256, Size: home.Size}
	}

	err := e.ReadWork(d, func(work definition.WorkFolder, _ definition.Values) {
		for _, f := range given {
			info, err := fs.Lstat(work.FS, strings.TrimSuffix(f.Path, "/"))
			if isRemoved(f, info, err) {
				r.Removed = append(r.Removed, f.Path)
			}
		}
		r.Links = findLinks(work.FS)
		r.Files = recordedFiles(work.FS, written, r.Links)
		r.Directories = findDirectories(work.FS)
	})
	if err != nil {
		return err
	}
	return e.Parts.Put(e.Ref(), e.Lease.Continues, r)
}

func findLinks(work fs.FS) map[string]string {
	links := map[string]string{}
	_ = fs.WalkDir(work, ".", func(p string, entry fs.DirEntry, err error) error { // MatchOutputs names what is unreadable
		if err != nil || entry.Type() != fs.ModeSymlink {
			return nil
		}
		if target, err := fs.ReadLink(work, p); err == nil {
			links[p] = target
		}
		return nil
	})
	return links
}

// recordedFiles returns each file once, under the name that the script has used.
func recordedFiles(work fs.FS, written []job.Output, links map[string]string) (files []partrecord.File) {
	seen := map[string]bool{}
	for _, f := range written {
		name := strings.TrimSuffix(f.LocalPath(), "/")
		if seen[name] || links[strings.TrimSuffix(f.Path, "/")] != "" {
			continue
		}
		seen[name] = true

		file := partrecord.File{Name: []byte(name), SHA256: f.SHA256, Size: f.Size, Mode: 0o600, Modified: f.ModifiedNs}
		if info, err := fs.Lstat(work, name); err == nil {
			file.Mode = info.Mode().Perm()
			file.Modified = info.ModTime().UnixNano()
		}
		if filelist.IsFolder(f.Path) {
			file.Name = append(file.Name, '/')
			file.Mode |= 0o700
		}
		files = append(files, file)
	}
	return files
}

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
func continuePart(ctx context.Context, described *workspace.Described, previous *partrecord.Record) (*workspace.Ready, error) {
	r, err := described.SetTimes(previous.InputTime)
	if err != nil {
		return nil, err
	}
	if err := restorePart(ctx, r, previous); err != nil {
		return nil, err
	}
	return r, job.PreparationFailure(spreadAbove(r))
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
	if err := dateDirectories(work, previous.Directories); err != nil {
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
