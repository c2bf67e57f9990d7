package attempt

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/batch"
	"consort/agent/partrecord"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file ends a part of a script with checkpoints; scriptrestore.go begins the next one. The manifest of such a
// checkpoint is that of ordinary outputs, so it becomes the job's results if no part follows.

// endOfScriptPart is endOfPart for a script. After the interruption, no exit status means that it has finished.
func (a *Attempt) endOfScriptPart(end batch.Record) error {
	notice := batch.ReadNotice(a.Dir.Meta())
	if notice == "" {
		return nil
	}
	if end.Cause != batch.Exited && end.Cause != batch.Preempted && end.Cause != batch.OverRunLimit {
		return nil
	}

	exit, err := batch.ReadExit(a.Dir.Meta())
	if err != nil || exit.Error != "" {
		return a.lastPart("the job was killed before its files were written to disk")
	}

	// A pool of Python can hang after Ctrl-C, and a preemption without a grace time sends TERM to all processes. Without
	// Consort, the user would start such a script again with the files that it has left.
	signal := syscall.Signal(exit.Signal())
	isKilled := signal == syscall.SIGKILL || signal == syscall.SIGTERM || end.Cause == batch.OverRunLimit
	message := "stopped " + a.whyStopped(end, notice)
	if isKilled || batch.ReadLeftovers(a.Dir.Meta()) != nil {
		const killed = "processes were killed before they had closed their files, so a file may be incomplete"
		a.Notes.AddAs(siteapi.NoteDoubt, killed)
		message += "; " + killed
	}
	return &job.Failure{Class: definition.ClassStopped, Message: message, HasCheckpoint: true}
}

// lastPart returns the Failure of a part from which the script cannot continue. A part that the site has cut short is
// repeated instead, like any preempted job.
func (a *Attempt) lastPart(format string, args ...any) *job.Failure {
	why := fmt.Sprintf(format, args...)
	end := *a.end()
	notice := batch.ReadNotice(a.Dir.Meta())
	if notice != batch.NoticeWallTime && end.Cause != batch.OverRunLimit {
		return job.Failf(definition.ClassPreempted, "part %d was stopped %s, and %s", a.data.Part.Number, a.whyStopped(end, notice), why)
	}
	return job.RunLimitFailure(" of %s in part %d, and %s",
		config.Duration(a.runLimit()).Text(), a.data.Part.Number, why)
}

// sendScriptPart sends all that the script has written, and records it. If no part can follow, it replaces stop.
func (a *Attempt) sendScriptPart(ctx context.Context, b *definition.Bundle, stop *job.Failure) (upload.Manifest, error) {
	d := b.Definition
	given, _, err := a.inputs.ScriptFolder(ctx, b)
	if err != nil {
		return upload.Manifest{}, err
	}
	files, err := a.findOutputs(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}

	sent := upload.Manifest{IsWhole: true}
	if len(files) > 0 {
		if files, err = a.send(ctx, a.uploader.SendAndKeep, files); err != nil {
			return upload.Manifest{}, err
		}
		if sent, err = a.sendManifest(ctx, files); err != nil {
			return upload.Manifest{}, err
		}
	}

	switch progress := progressOf(d.Checkpoint, given, files); {
	case progress == "" || progress == a.data.Part.Progress:
		*stop = *a.lastPart("that part did not change any file that matches --checkpoint %s", typedPatterns(d))
	case a.data.Part.Number >= d.Checkpoint.Parts:
		*stop = *job.RunLimitFailure(": part %d was %s, and --max-parts "+
			"allows no further part",
			a.data.Part.Number, stop.Message)
	default:
		return sent, a.recordPart(d, given, files, progress)
	}
	return sent, nil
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
func (a *Attempt) signedRequest(d *definition.Definition) string {
	return a.Lease.Definition.Digest + " " + script.Request(d, a.Lease.Parameters, a.Lease.Inputs) + " " + a.Lease.Owner
}

func (a *Attempt) recordPart(d *definition.Definition, given script.Folder, written []job.Output, progress string) error {
	r := &partrecord.Record{
		Request: a.signedRequest(d), Part: a.data.Part.Number, Progress: progress,
		InputTime: a.data.InputTime, Folder: string(a.Dir),
	}
	written, home := job.CutHomeArchive(written)
	if home != nil {
		r.Home = siteapi.File{SHA256: home.SHA256, Size: home.Size}
	}

	err := a.readWork(d, func(work definition.WorkFolder, _ definition.Values) {
		for _, f := range given {
			info, err := fs.Lstat(work.FS, strings.TrimSuffix(f.Path, "/"))
			if isRemoved(f, info, err) {
				r.Removed = append(r.Removed, f.Path)
			}
		}
		r.Links = findLinks(work.FS)
		r.Files = recordedFiles(work.FS, written, r.Links)
	})
	if err != nil {
		return err
	}
	return a.rt.Parts.Put(a.Ref(), a.Lease.Continues, r)
}

func findLinks(work fs.FS) map[string]string {
	links := map[string]string{}
	_ = fs.WalkDir(work, ".", func(p string, e fs.DirEntry, err error) error { // matchOutputs names what is unreadable
		if err != nil || e.Type() != fs.ModeSymlink {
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
