package attempt

import (
	"bytes"
	"context"
	"time"

	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/shared/progress"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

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

// progressSender sends what the code writes into its progress file.
type progressSender struct {
	a      *Attempt
	cancel context.CancelFunc // nil before the code runs
	done   chan struct{}
}

// startIfRunning begins to read the file once the code runs.
func (s *progressSender) startIfRunning(ctx context.Context) {
	if s.cancel != nil || s.a.stage() != journal.Running {
		return
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.done = make(chan struct{})
	go func() {
		defer close(s.done)
		s.run(ctx)
	}()
}

func (s *progressSender) stop() {
	if s.cancel != nil {
		s.cancel()
		<-s.done
	}
}

func (s *progressSender) run(ctx context.Context) {
	var last, sent progress.Report
	var sentAt time.Time
	var failed bool
	for began := time.Now(); retry.Sleep(ctx, s.pause(time.Since(began), !last.IsZero())) == nil; {
		// Most codes have no such file. The Tracker refreshes the folder when the wrapper announces it.
		if last.IsZero() && jobfile.IsMissingCached(s.a.Dir.MetaFile(jobdir.ProgressFile)) {
			continue
		}
		if report := readProgress(s.a.Dir); !report.IsZero() { // the file is empty while the code rewrites it
			last = report
		}
		if last.IsZero() || (failed || last.Equal(sent)) && time.Since(sentAt) < progressRepeat {
			continue
		}

		err := s.a.rt.Client.Progress(ctx, s.a.Ref(), siteapi.ProgressRequest(last))
		if err != nil { // coordinators of an older version refuse each report
			s.a.Logger.Debug("cannot report the code's progress", "error", err)
		}
		sent, sentAt, failed = last, time.Now(), err != nil
	}
}

// pause returns the time until the next reading. It is short while a user follows a code that reports.
func (s *progressSender) pause(ran time.Duration, reports bool) time.Duration {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	if reports && s.a.watching {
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
