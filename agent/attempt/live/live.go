// Package live shows a running job to its user: the growing logs, the progress that the code reports, and the files that
// it has written so far. Nothing here changes the attempt, and all of it may fail without harm to the job.
package live

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/steps"
	"consort/agent/attempt/workspace"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/shared/progress"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// View is the view of one attempt. Its methods may be called at any time.
type View struct {
	*job.Job
	steps *steps.Steps
	state func() (on *workspace.OnDisk, isRunning bool)

	watched  chan struct{} // a value when a user follows the logs
	watching atomic.Bool
	search   lastSearch
}

// New returns the view of a job. state says how its workspace was prepared, and whether its code runs.
func New(s *steps.Steps, state func() (on *workspace.OnDisk, isRunning bool)) *View {
	return &View{Job: s.Job, steps: s, state: state, watched: make(chan struct{}, 1)}
}

// Watch asks for the growing logs, because a user follows them.
func (v *View) Watch() { wake.Up(v.watched) }

// Watched has a value after a call of Watch. The attempt then calls SendLogs.
func (v *View) Watched() <-chan struct{} { return v.watched }

func (v *View) IsWatching() bool { return v.watching.Load() }

// SendLogs sends the logs in the background, until ctx ends or no user watches. It does nothing while they are being
// sent. If a user begins to watch just when that ends, the next poll brings the request again.
func (v *View) SendLogs(ctx context.Context, background *sync.WaitGroup) {
	if v.watching.Swap(true) {
		return
	}
	background.Go(func() {
		defer v.watching.Store(false)
		var streams sync.WaitGroup
		for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
			streams.Go(func() { v.follow(ctx, name) })
		}
		streams.Wait()
	})
}

const (
	liveInterval = 500 * time.Millisecond // between two readings of a growing log
	// liveCheckInterval is the time after which an empty chunk is sent, to find out whether a user still watches.
	liveCheckInterval = 10 * time.Second
	// liveHistory is how many bytes of an existing log are sent first: the coordinators store no more.
	liveHistory = 1 << 20
)

// follow sends one log until no user watches it.
func (v *View) follow(ctx context.Context, name string) {
	var pause retry.Backoff
	var offset int64 = -1
	var sent time.Time
	for retry.Sleep(ctx, liveInterval) == nil {
		chunk, at, err := v.readChunk(name, offset)
		if err != nil {
			v.Logger.Warn("cannot read a log", "stream", name, "error", err)
			return
		}
		offset = at
		if len(chunk) == 0 && time.Since(sent) < liveCheckInterval {
			continue
		}

		answer, err := v.Client.LiveLog(ctx, v.Ref(), name, offset, chunk)
		if err != nil {
			if client.IsFinal(err) || pause.Wait(ctx, client.RetryAfter(err)) != nil {
				return
			}
			continue
		}

		pause.Reset()
		sent, offset = time.Now(), answer.Next
		if !answer.Watching {
			return
		}
	}
}

// readChunk reads the next bytes of a log from offset. If offset is negative or after the end, it starts near the
// end. A missing log is empty.
func (v *View) readChunk(name string, offset int64) (chunk []byte, at int64, err error) {
	f, log, err := v.steps.Launch().OpenLog(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, jobfile.ErrIrregular) {
		return nil, max(0, offset), nil
	}
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	size := log.Size()
	if offset < 0 || offset > size {
		offset = max(0, size-liveHistory)
	}
	chunk = make([]byte, min(size-offset, siteapi.MaxLiveChunk))
	n, err := log.ReadAt(chunk, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return chunk[:n], offset, err
}

const (
	// progressTail is how many bytes are read at the end of the file.
	progressTail = 4 << 10

	// The pause between two readings is a tenth of the time for which the code has run, within these limits. A code that
	// ends within the shortest pause costs nothing. A compute node needs up to 2 s more to send what the code wrote.
	shortestProgressPause = 2 * time.Second
	longestProgressPause  = 7 * time.Second
	// progressRepeat is the time after which an equal report is sent again: coordinators keep it only in memory.
	progressRepeat = time.Minute
)

// SendProgress sends what the running code writes into its progress file, until ctx ends.
func (v *View) SendProgress(ctx context.Context) {
	var last, sent progress.Report
	var sentAt time.Time
	var failed bool
	for began := time.Now(); retry.Sleep(ctx, v.pause(time.Since(began), !last.IsZero())) == nil; {
		// Most codes have no such file. The Tracker refreshes the folder when the wrapper announces it.
		if last.IsZero() && jobfile.IsMissingCached(v.Dir.MetaFile(jobdir.ProgressFile)) {
			continue
		}
		if report := readProgress(v.Dir); !report.IsZero() { // the file is empty while the code rewrites it
			last = report
		}
		if last.IsZero() || (failed || last.Equal(sent)) && time.Since(sentAt) < progressRepeat {
			continue
		}

		err := v.Client.Progress(ctx, v.Ref(), siteapi.ProgressRequest(last))
		if err != nil {
			v.Logger.Debug("cannot report the code's progress", "error", err)
		}
		sent, sentAt, failed = last, time.Now(), err != nil
	}
}

// pause returns the time until the next reading. It is short while a user follows a code that reports.
func (v *View) pause(ran time.Duration, reports bool) time.Duration {
	if reports && v.IsWatching() {
		return shortestProgressPause
	}
	return min(max(ran/10, shortestProgressPause), longestProgressPause)
}

// readProgress reads the end of the progress file. A missing or irregular file is no report.
func readProgress(dir jobdir.Dir) progress.Report {
	data := dir.ReadEnd(jobdir.ProgressFile, 0, progressTail)
	if cut := bytes.IndexAny(data, "\r\n"); len(data) == progressTail && cut >= 0 {
		data = data[cut:] // the first line has lost its start
	}
	return progress.Parse(data)
}
