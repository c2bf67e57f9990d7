package live

import (
	"bytes"
	"context"
	"time"

	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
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
		if err != nil { // coordinators of an older version refuse each report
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
