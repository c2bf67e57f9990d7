package published

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file ends a part of a code with checkpoints: it decides whether the code has finished, and finds what it has saved.

func (w *Workspace) EndOfPart(ctx context.Context, b *definition.Bundle, e *workspace.Ended) error {
	d, end := b.Definition, e.End
	e.NoteSignals()
	notice := batch.ReadNotice(e.Dir.Meta())
	if notice == "" && hasStoppedItself(e, d) {
		notice = workspace.NoticeOfCode
	}
	_, notStarted := batch.ReadStarted(e.Dir.Meta())
	switch {
	case notStarted != nil, end.Cause == batch.Cancelled, end.Cause == batch.OutOfMemory:
		return nil
	case end.Cause == batch.OverRunLimit && e.Part.End == "": // the job has no time left
		return nil
	case notice == "" && end.Succeeded() && d.Checkpoint.Exit == 0 && batch.MayBePreempted(e.Dir.Meta()):
		return doubtEnd(e, d)
	case notice == "" && end.Cause != batch.Preempted && end.Cause != batch.OverRunLimit:
		return nil
	}

	code := ""
	stopped := "stopped " + e.WhyStopped(notice)
	if notice == workspace.NoticeOfCode && end.Cause == batch.Exited && isEarly(e.Part, end) {
		code = siteapi.FailureEarlyStop
		stopped = siteapi.EarlyStop
	}
	exit, problem := endAfterNotice(e, d, notice)
	switch {
	case problem != "" && (end.Cause == batch.NodeFailed || end.Cause == batch.Unknown):
		return nil
	case problem != "":
		return job.Failf(definition.ClassStopped, "%s, without a checkpoint: %s", stopped, problem).WithCode(code)
	}

	files, leftOut, err := findCheckpoint(e, d)
	if c := d.Checkpoint; c.Exit != 0 && exit != c.Exit { // the code has finished, or has forgotten its exit code
		if len(files) > 0 {
			e.Notes.Add("the code received the signal %s and wrote a checkpoint, but exited with %d instead of %d, so "+
				"it is treated as finished", c.Signal, exit, c.Exit)
		}
		return nil
	}
	if err == nil && len(files) > 0 {
		return &job.Failure{Class: definition.ClassStopped, Code: code, Message: stopped + leftOut, HasCheckpoint: true}
	}
	if err == nil && notice == workspace.NoticeOfCode && len(e.Lease.Checkpoint) == 0 { // nothing would be lost
		e.Notes.Add("the exit code %d means that the code has saved its state, but %v", exit, errNothingSaved)
		return nil
	}
	if err == nil && d.Checkpoint.Exit == 0 && w.hasAllOutputs(ctx, b, e) {
		e.Notes.Add("the code received the signal %s, wrote no checkpoint, and ended with all its outputs written, so "+
			"it is treated as finished",
			d.Checkpoint.Signal)
		return nil
	}
	return job.Failf(definition.ClassStopped, "%s, without a checkpoint: %v%s", stopped,
		cmp.Or(err, errNothingSaved), leftOut).WithCode(code)
}

// isEarly reports whether a code has used less than a minute, and less than a tenth of the time that it had.
func isEarly(p workspace.Part, end batch.Record) bool {
	return !end.Start.IsZero() && !end.End.IsZero() && end.End.Sub(end.Start) < min(time.Minute, p.Limit/10)
}

// hasStoppedItself reports whether the code has ended with the exit code that means "saved, not finished".
func hasStoppedItself(e *workspace.Ended, d *definition.Definition) bool {
	if d.Checkpoint.Exit == 0 || e.End.Cause != batch.Exited && e.End.Cause != batch.Preempted {
		return false
	}
	exit, err := batch.ReadExit(e.Dir.Meta())
	return err == nil && exit.Status == d.Checkpoint.Exit
}

// doubtEnd decides about a code that ends in the same way when it has saved and when it has finished, and that may have
// got the signal from Slurm. It is no part, because a code that has finished would then run again and again.
func doubtEnd(e *workspace.Ended, d *definition.Definition) error {
	const doubt = "squeue failed on the node, so the site cannot tell whether a preemption stopped an srun step early"
	if files, _, err := findCheckpoint(e, d); err == nil && len(files) == 0 {
		return nil
	}
	if batch.ReadSamples(e.Dir.Meta()).HasSteps {
		return job.Failf(definition.ClassSiteTransient, "%s", doubt)
	}
	e.Notes.AddAs(siteapi.NoteDoubt, "%s; the code does not seem to use srun steps, so it is treated as finished", doubt)
	return nil
}

// endAfterNotice returns the exit code of a code that has ended by itself after the signal, and has not failed. For
// other codes, it returns why their files cannot be trusted.
func endAfterNotice(e *workspace.Ended, d *definition.Definition, notice string) (code int, problem string) {
	c := d.Checkpoint
	exit, err := batch.ReadExit(e.Dir.Meta())
	left := batch.ReadLeftovers(e.Dir.Meta())
	switch {
	case notice == "":
		return 0, "the code was killed before it received the signal " + c.Signal
	case e.End.Cause == batch.OverRunLimit:
		return 0, fmt.Sprintf("the code did not end within %s after the signal %s", c.Notice.Text(), c.Signal)
	case err != nil:
		return 0, "the code was killed after the signal " + c.Signal
	case exit.Error != "":
		return 0, exit.Problem()
	case exit.Signal() != 0:
		return 0, e.ExitMessage(exit.Status, d) + "; it must catch the signal " + c.Signal + ", save its state and " +
			"exit. A shell script must start its program with exec, or forward the signal"
	case d.ExitClass(exit.Status) != definition.ClassOK && (c.Exit == 0 || exit.Status != c.Exit):
		return 0, fmt.Sprintf("after the signal %s: %s", c.Signal, e.ExitMessage(exit.Status, d))
	case left != nil && left.Why == "busy":
		return 0, "some of the code's processes were still writing after the code had ended"
	}
	return exit.Status, ""
}

func (w *Workspace) hasAllOutputs(ctx context.Context, b *definition.Bundle, e *workspace.Ended) bool {
	found, err := w.Collect(ctx, b, e)
	return found.Missing == nil && err == nil
}

var errNothingSaved = errors.New("the code wrote none of its checkpoint files")

// findCheckpoint returns the files of the checkpoint, or none if the code has written none of them in this attempt.
// leftOut is for the message of the part, because a job shows only the notes of its last attempt. It is empty, or names
// the first file that a checkpoint cannot have, and the first entry of the definition that matches nothing.
func findCheckpoint(e *workspace.Ended, d *definition.Definition) (all []job.Output, leftOut string, err error) {
	isWritten := false
	readErr := e.ReadWork(d, func(work definition.WorkFolder, _ definition.Values) {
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
				all = append(all, job.Output{ManifestFile: line, Local: []byte(f.Target)})
			}
		}
		all = withFolders(all, d.Checkpoint)
		isWritten = readStates(e, work.FS, all)
	})
	if err := errors.Join(readErr, err); err != nil || !isWritten {
		return nil, leftOut, err
	}

	var paths []string
	for _, f := range all {
		paths = append(paths, f.Path)
	}
	if unmatched := d.Checkpoint.Unmatched(paths); len(unmatched) > 0 {
		leftOut += fmt.Sprintf("; no file matches %.200q in checkpoint.files", unmatched[0])
	}
	if len(all) > definition.MaxCheckpointFiles {
		return nil, leftOut, fmt.Errorf("the checkpoint has %d files; the limit is %d", len(all), definition.MaxCheckpointFiles)
	}
	return all, leftOut, e.CheckOutputLimits(all)
}

// withFolders returns the lines sorted, and each once. If there is room, it adds a line for each folder within the
// checkpoint, which then keeps its mode and time.
func withFolders(lines []job.Output, c *definition.Checkpoint) []job.Output {
	sorted := func(all []job.Output) []job.Output {
		slices.SortStableFunc(all, func(a, b job.Output) int { return strings.Compare(a.Path, b.Path) })
		return slices.CompactFunc(all, func(a, b job.Output) bool { return a.Path == b.Path })
	}
	if lines = sorted(lines); len(lines) > definition.MaxCheckpointFiles {
		return lines
	}
	all := slices.Clone(lines)
	for _, f := range lines {
		for dir := path.Dir(strings.TrimSuffix(f.Path, "/")); dir != "." && c.Covers(dir); dir = path.Dir(dir) {
			all = append(all, job.Output{ManifestFile: siteapi.ManifestFile{Output: f.Output, Path: dir + "/"}})
		}
	}
	if all = sorted(all); len(all) > definition.MaxCheckpointFiles {
		return lines
	}
	return all
}

// readStates gives the lines their modes and times. It reports whether the code has written a file in this attempt.
func readStates(e *workspace.Ended, work fs.FS, lines []job.Output) (isWritten bool) {
	restored, inputTime := restoredTimes(e.Job, e.Restored), e.InputTime
	for i := range lines {
		f := &lines[i]
		info, err := fs.Stat(work, strings.TrimSuffix(f.LocalPath(), "/"))
		if err != nil { // the upload of a file fails, and names the cause
			isWritten = isWritten || !filelist.IsFolder(f.Path)
			continue
		}
		f.FileState = siteapi.FileState{Mode: uint32(info.Mode().Perm() | 0o400), ModifiedNs: info.ModTime().UnixNano()}
		cut := cmp.Or(restored[f.Path], inputTime).Sub(info.ModTime()) // some file systems keep only seconds
		isWritten = isWritten || !info.IsDir() && (cut < 0 || cut >= time.Second)
	}
	return isWritten
}

func (w *Workspace) CollectPart(_ context.Context, b *definition.Bundle, e *workspace.Ended) ([]job.Output, error) {
	files, _, err := findCheckpoint(e, b.Definition)
	if err != nil {
		return nil, job.Failf(definition.ClassLost, "%v", err)
	}
	return files, nil
}

func (w *Workspace) PartStored(
	_ context.Context, _ *definition.Bundle, _ *workspace.Ended, stop job.Failure, _ []job.Output,
) (*job.Failure, error) {
	return &stop, nil
}

func (w *Workspace) PartLost(_ *workspace.Ended, stop job.Failure, cause error) *job.Failure {
	stop.Message += fmt.Sprintf(", but its checkpoint could not be stored: %v", cause)
	return &stop
}
