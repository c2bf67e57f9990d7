package attempt

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/observe"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filestamp"
	"consort/shared/retry"
	"consort/shared/script"
)

// This file spares the files that a job has not written from being synced and hashed. See shared/filestamp/DESIGN.md.

const (
	// maxTickWait is how long the agent waits for the clock of the file system to advance.
	maxTickWait = 40 * time.Millisecond
	// maxWriteback is the time after which the kernel has written a file to disk by itself. The default is 30 s.
	maxWriteback = 15 * time.Minute
	// manySyncs is the number of files from which one sync of the whole file system saves time.
	manySyncs = 100
)

// fence separates the agent's changes to a job's files from the job's own changes.
type fence struct {
	Time time.Time `json:"time"`           // of the file system; each change by the job gets a later change time
	Boot string    `json:"boot,omitempty"` // of this machine, if the given files may be only in its memory
}

// setFence must be the last step of the preparation. With the zero fence, all files are synced and hashed.
func (a *Attempt) setFence(ctx context.Context, d *definition.Definition, earlier *interrupted) fence {
	isGivenData := d.Script != nil || len(a.Lease.Inputs) > 0
	continuesWork := earlier != nil || d.Checkpoint != nil // such given files are results too
	if !isGivenData || continuesWork || d.OwnSite().InPlace != nil {
		return fence{}
	}

	marker, err := jobfile.Create(string(a.Dir), a.Dir.MetaFile(batch.FenceFile), 0o600)
	if err != nil { // the marker of an earlier preparation does no harm, because all files are newer
		return fence{}
	}
	defer marker.Close()

	set, ok := fenceAt(ctx, marker)
	if !ok || marker.Chmod(0o600|os.ModeSticky) != nil {
		return fence{}
	}
	return set
}

// fenceAt returns the time of a new file, as soon as the file system has shown a later time.
func fenceAt(ctx context.Context, marker *os.File) (_ fence, ok bool) {
	kind := filestamp.KindOf(marker)
	created, err := filestamp.Of(marker)
	if err != nil || kind == filestamp.Unreliable {
		return fence{}, false
	}
	set := fence{Time: time.Unix(0, created.Modified).UTC()}
	if kind == filestamp.Local {
		if set.Boot, err = batch.BootID(); err != nil {
			return fence{}, false
		}
	}

	for pause := time.Millisecond; pause < maxTickWait; pause *= 2 {
		if marker.Chmod(0o600) != nil {
			break
		}
		if later, err := filestamp.Of(marker); err == nil && later.Changed > created.Modified {
			return set, true
		}
		if retry.Sleep(ctx, pause) != nil {
			break
		}
	}
	return fence{}, false
}

// untouched returns the files of a script's folder that are certainly unwritten. It must come before collectAbove,
// because renaming a file renews its change time.
func (a *Attempt) untouched(given script.Folder) map[string]bool {
	a.mu.Lock()
	data := a.data
	a.mu.Unlock()
	if data.Fence.Time.IsZero() {
		return nil
	}
	root, err := a.Dir.OpenFolder(a.Dir.Work())
	if err != nil { // matchOutputs reports that
		return nil
	}
	defer root.Close()

	placed := make([]observe.Placed, len(given))
	for i, f := range given {
		placed[i].Path = path.Join(data.Nest, script.ResultPath("", f.Path))
		placed[i].Modified = data.InputTime.Add(-ageInFolder(given, i))
	}
	found := observe.Untouched(root, placed, data.InputTime, data.Fence.Time)

	untouched := make(map[string]bool, len(given))
	for i, f := range given {
		untouched[f.Path] = found[placed[i].Path]
	}
	return untouched
}

// syncPassedOn writes the given files to disk that have become outputs without a write, as in a renamed directory. The
// wrapper has skipped these files, so after a power cut they can be damaged or gone.
func (a *Attempt) syncPassedOn(outputs []job.Output) error {
	a.mu.Lock()
	set := a.data.Fence
	hasRemoved := len(a.data.Removed) > 0
	a.mu.Unlock()
	if set.Boot == "" {
		return nil
	}

	var passedOn []string
	for _, f := range outputs {
		name := filepath.Join(a.work(), f.LocalPath())
		info, err := os.Lstat(name) // the upload reports an error
		if err == nil && info.Mode().IsRegular() && !info.ModTime().After(set.Time) {
			passedOn = append(passedOn, name)
		}
	}
	mayBeDamage := passedOn != nil || hasRemoved
	if mayBeDamage && a.hasRebooted() && a.hasEndedBefore(set.Time.Add(maxWriteback)) {
		return job.Failf(definition.ClassLost, "the machine of site %s has restarted, and may not have written the job's "+
			"input files to disk", a.rt.Site)
	}

	for i, name := range passedOn {
		file, _, err := a.Dir.Open(name)
		if err != nil {
			continue
		}
		if i == 0 && len(passedOn) >= manySyncs {
			_ = unix.Syncfs(int(file.Fd())) // only for speed, as in batch/refused.sh
		}
		if err := errors.Join(file.Sync(), file.Close()); err != nil {
			return job.Failf(definition.ClassSiteTransient, "site %s cannot write an output to disk: %v", a.rt.Site, err)
		}
	}
	return nil
}

// hasRebooted reports whether a power cut may have destroyed what the wrapper has not synced.
func (a *Attempt) hasRebooted() bool {
	a.mu.Lock()
	before := a.data.Fence.Boot
	a.mu.Unlock()
	boot, _ := batch.BootID() // a doubt counts as a restart
	return before != "" && before != boot
}

func (a *Attempt) hasEndedBefore(t time.Time) bool {
	exit, err := os.Lstat(a.Dir.MetaFile(batch.ExitFile))
	return err == nil && exit.ModTime().Before(t)
}
