package workspace

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filestamp"
	"consort/shared/retry"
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

// Fence separates the agent's changes to a job's files from the job's own changes.
type Fence struct {
	Time time.Time `json:"time"`           // of the file system; each change by the job gets a later change time
	Boot string    `json:"boot,omitempty"` // of this machine, if the given files may be only in its memory
}

// SetFence must be the last step of the preparation. Without it, all files are synced and hashed. It does not suit a job
// that continues earlier work, whose given files are results too.
func (r *Ready) SetFence(ctx context.Context) {
	marker, err := jobfile.Create(string(r.Dir), r.Dir.MetaFile(batch.FenceFile), 0o600)
	if err != nil { // the marker of an earlier preparation does no harm, because all files are newer
		return
	}
	defer marker.Close()

	if set, ok := fenceAt(ctx, marker); ok && marker.Chmod(0o600|os.ModeSticky) == nil {
		r.Fence = set
	}
}

// fenceAt returns the time of a new file, as soon as the file system has shown a later time.
func fenceAt(ctx context.Context, marker *os.File) (_ Fence, ok bool) {
	kind := filestamp.KindOf(marker)
	created, err := filestamp.Of(marker)
	if err != nil || kind == filestamp.Unreliable {
		return Fence{}, false
	}
	set := Fence{Time: time.Unix(0, created.Modified).UTC()}
	if kind == filestamp.Local {
		if set.Boot, err = batch.BootID(); err != nil {
			return Fence{}, false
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
	return Fence{}, false
}

// syncPassedOn writes the given files to disk that have become outputs without a write, as in a renamed directory. The
// wrapper has skipped these files, so after a power cut they can be damaged or gone.
func (e *Ended) syncPassedOn(outputs []job.Output) error {
	set := e.Fence
	if set.Boot == "" {
		return nil
	}

	var passedOn []string
	for _, f := range outputs {
		name := filepath.Join(e.Work(), f.LocalPath())
		info, err := os.Lstat(name) // the upload reports an error
		if err == nil && info.Mode().IsRegular() && !info.ModTime().After(set.Time) {
			passedOn = append(passedOn, name)
		}
	}
	mayBeDamage := passedOn != nil || len(e.Removed) > 0
	if mayBeDamage && e.HasRebooted() && e.hasEndedBefore(set.Time.Add(maxWriteback)) {
		return job.Failf(definition.ClassLost, "the machine of site %s has restarted, and may not have written the job's "+
			"input files to disk", e.Site)
	}

	for i, name := range passedOn {
		file, _, err := e.Dir.Open(name)
		if err != nil {
			continue
		}
		if i == 0 && len(passedOn) >= manySyncs {
			_ = unix.Syncfs(int(file.Fd())) // only for speed, as in batch/refused.sh
		}
		if err := errors.Join(file.Sync(), file.Close()); err != nil {
			return job.Failf(definition.ClassSiteTransient, "site %s cannot write an output to disk: %v", e.Site, err)
		}
	}
	return nil
}

// HasRebooted reports whether a power cut may have destroyed what the wrapper has not synced.
func (e *Ended) HasRebooted() bool {
	boot, _ := batch.BootID() // a doubt counts as a restart
	return e.Fence.Boot != "" && e.Fence.Boot != boot
}

func (e *Ended) hasEndedBefore(t time.Time) bool {
	exit, err := os.Lstat(e.Dir.MetaFile(batch.ExitFile))
	return err == nil && exit.ModTime().Before(t)
}
