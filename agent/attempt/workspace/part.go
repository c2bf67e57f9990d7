package workspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/staging"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// Part is the plan for an attempt of a job with checkpoints. It is zero for other jobs.
type Part struct {
	Limit  time.Duration `json:"limit"`  // how long the code may run
	Notice time.Duration `json:"notice"` // as in the definition
	// End is why Limit is less than the job has left: batch.NoticeWallTime or NoticeDowntime. Empty: it is not.
	End string `json:"end,omitempty"`

	// These are only for a script.
	Number   int    `json:"number,omitempty"`   // from 1
	Progress string `json:"progress,omitempty"` // as in the record of the previous part
}

// planPart decides for how long the code may run here: no longer than the policy and the batch system allow. Before a
// downtime, the time of one more notice is left for the upload.
func (e *Empty) planPart(d *definition.Definition, site *job.Permission) (Part, error) {
	if d.Checkpoint == nil {
		return Part{}, nil
	}
	p := Part{Limit: e.TimeLeft(), Notice: d.Checkpoint.Notice.Std()}
	wall := time.Duration(e.Capabilities(site.Placement).MaxSeconds) * time.Second
	if most := siteapi.Lower(wall, site.MaxDuration); most > 0 && most < p.Limit {
		p.Limit, p.End = most, batch.NoticeWallTime
	}
	if start := e.Downtime(); !start.IsZero() {
		if most := max(time.Until(start)-p.Notice, d.ShortestPart()).Truncate(time.Second); most < p.Limit {
			p.Limit, p.End = most, batch.NoticeDowntime
		}
	}

	return p, job.PreparationFailure(batch.RequestNotice(e.Dir.Meta(), ""))
}

// Step returns how often agent and wrapper look whether the code must stop.
func (p Part) Step() time.Duration { return min(max(p.Notice/10, time.Second), 10*time.Second) }

// StopBeforeDowntime requests the notice if a running code would run into a downtime: that was announced after the plan of
// the part, or the job has waited in the batch queue. It reports whether it has made the request.
func (o *OnDisk) StopBeforeDowntime(started time.Time) bool {
	p, start := o.Part, o.Downtime()
	if start.IsZero() || time.Until(start) > 2*p.Notice || started.Add(p.Limit).Before(start) {
		return false
	}
	err := batch.RequestNotice(o.Dir.Meta(), batch.NoticeDowntime)
	if err != nil {
		o.Logger.Warn("cannot ask a job to stop before the downtime; trying again", "error", err)
	}
	return err == nil
}

// NoteSignals adds a note if the batch system keeps the signals from working as usual.
func (o *OnDisk) NoteSignals() {
	if batch.IgnoresTerm(o.Dir.Meta()) {
		o.Notes.Add("the code and its child processes ignore the signal TERM, because this site sends TERM to all of " +
			`them when it preempts a job. To stop a child process, use KILL, or set signal = "TERM" in [checkpoint]`)
	}
	if batch.IsUnwatched(o.Dir.Meta()) {
		o.Notes.Add("the srun step that watches for a preemption failed on the node, so if the job is preempted, the " +
			"code gets its checkpoint signal only after the grace period, and may have no time to save its state")
	}
}

// NoticeOfCode is used as the notice of a code that has ended its part without one.
const NoticeOfCode = "code"

// WhyStopped says what has ended a part, after "stopped".
func (e *Ended) WhyStopped(notice string) string {
	if notice == batch.NoticeWallTime || notice == "" && e.End.Cause == batch.OverRunLimit {
		notice = e.Part.End
	}
	switch {
	case notice == batch.NoticeWallTime:
		return "before the end of its wall time of " + config.Duration(e.RunLimit()).Text()
	case notice == batch.NoticeDowntime:
		return "before a planned downtime"
	case e.End.Cause == batch.Preempted:
		return "by a preemption"
	case notice == NoticeOfCode:
		return "by the code itself"
	}
	return "by the batch system"
}

// PlaceSaved puts the files of an earlier part into a working directory.
func (o *OnDisk) PlaceSaved(ctx context.Context, work *os.Root, saved []siteapi.SavedFile) error {
	var files []siteapi.File
	var total int64
	for _, f := range saved {
		files, total = append(files, f.File), total+f.Size
	}
	ctx, stop := o.Client.ShowTransfer(ctx, o.Ref(), "checkpoint: fetched", total)
	defer stop()
	o.Prefetch(ctx, files)

	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(job.ParallelFetches)
	for _, f := range files {
		g.Go(func() error { return o.placeSavedFile(ctx, work, f) })
	}
	return g.Wait()
}

func (o *OnDisk) placeSavedFile(ctx context.Context, work *os.Root, f siteapi.File) error {
	if err := work.MkdirAll(path.Dir(f.Path), 0o700); err != nil {
		return job.PreparationFailure(err)
	}
	if filelist.IsFolder(f.Path) {
		return nil
	}
	err := o.Fetch(ctx, f.SHA256, f.Size)
	if job.IsShortage(err) { // only the job's own copy has reserved room
		return o.placePastCache(ctx, work, f)
	}
	if err != nil {
		return fmt.Errorf("fetch %s of the checkpoint: %w", f.Path, err)
	}

	err = o.Cache.Use(f.SHA256, func(src *os.File) error {
		dst, err := replaceFile(work, f.Path)
		if err != nil {
			return err
		}
		return errors.Join(staging.CopyVerified(ctx, dst, src, f.SHA256), dst.Close())
	})
	return cmp.Or(context.Cause(ctx), job.PreparationFailure(err))
}

func (o *OnDisk) placePastCache(ctx context.Context, work *os.Root, f siteapi.File) error {
	dst, err := replaceFile(work, f.Path)
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer dst.Close()
	if err := inputs.FetchPastCache(ctx, o.Job, dst, f.SHA256, f.Size); err != nil {
		return fmt.Errorf("fetch %s of the checkpoint: %w", f.Path, err)
	}
	return job.PreparationFailure(dst.Close())
}

// replaceFile creates an empty file in place of whatever has its name.
func replaceFile(work *os.Root, name string) (*os.File, error) {
	if err := work.RemoveAll(name); err != nil {
		return nil, err
	}
	return work.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
}
