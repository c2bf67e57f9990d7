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
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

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
