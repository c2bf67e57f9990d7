package attempt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	// maxResends is how often outputs are sent that the coordinators then do not have.
	maxResends = 12
	// maxLogTries is how often the agent tries to read the logs of a job that did not succeed.
	maxLogTries = 8
	// shortLog is the size in bytes of a log that is sent after the whole one was refused as too large. It is below the
	// default limit of common proxies.
	shortLog = 512 << 10
	// bareReportPause is the time after which a report is repeated that nothing more can be taken from.
	bareReportPause = 5 * time.Minute
)

// isLastingRefusal reports whether outputs were refused, and sending them again is useless.
func isLastingRefusal(err error) bool {
	return job.IsRefusal(err) && !client.IsIncomplete(err) || errors.Is(err, staging.ErrOverLimit)
}

// handleRefusedLog handles a log of size bytes that was refused for good: the results are more important. If it is too
// large, its end is stored. It returns nil if nothing is stored.
func (a *Attempt) handleRefusedLog(
	ctx context.Context, k logFile, size, full int64, refusal error,
) (*siteapi.Log, error) {
	err := refusal
	if client.IsTooLarge(refusal) && k.name != siteapi.LogProvenance && size > shortLog {
		var stored siteapi.StoredLog
		if stored, err = a.storeEndOfLog(ctx, k, full); err == nil {
			a.Notes.Add("only the last %d KiB of %s are stored: %v", shortLog>>10, k.name, refusal)
			return &siteapi.Log{
				Name: k.name, SHA256: stored.SHA256, Size: stored.Size, FullSize: full, Proof: stored.Proof,
			}, nil
		}
	}
	if !job.IsRefusal(err) {
		return nil, err
	}
	a.Notes.Add("%s is not stored: %v", k.name, err)
	return nil, nil
}

func (a *Attempt) storeEndOfLog(ctx context.Context, k logFile, full int64) (siteapi.StoredLog, error) {
	const kept = shortLog - 100 // with the line, it is still shorter than the log
	cut := fmt.Sprintf("[consort: the first %d bytes of this log are left out]\n", full-kept)
	part := logPart{line: cut, tail: kept}
	return a.rt.Client.PutLog(ctx, a.Ref(), k.name, part.size(), full, func() (io.ReadCloser, error) {
		return openPart(a.Dir, k.path, full, part)
	})
}

// storeLogsIfPossible is storeLogs for a job that did not succeed. Logs that cannot be read do not keep it from ending.
func (a *Attempt) storeLogsIfPossible(ctx context.Context) ([]siteapi.Log, error) {
	if a.reportsBare {
		return nil, nil
	}
	logs, err := a.storeLogs(ctx)
	if err == nil || ctx.Err() != nil || client.IsStale(err) {
		return logs, err
	}
	if a.logTries++; a.logTries < maxLogTries {
		return nil, err
	}
	a.Notes.Add("the logs are not stored: %v", err)
	return nil, nil
}

// handleRefusal handles the error of a fail or close report. If the coordinators do not have all of its files, these
// are sent again. After another refusal, the report is made anew without files and logs. Only if even that is refused,
// it is repeated from time to time, because nothing else can end the job.
func (a *Attempt) handleRefusal(ctx context.Context, stage journal.Stage, err error) error {
	switch {
	case !job.IsRefusal(err):
		return err
	case a.reportsBare:
		a.Logger.Error("the coordinators refused the report of how the attempt ended; trying again", "error", err)
		observe := retry.Observe(ctx)
		defer observe(nil)
		observe(retry.Expected("cannot report the end of the job: " + err.Error()))
		return errors.Join(err, retry.Sleep(ctx, bareReportPause))
	case client.IsIncomplete(err) && a.incompleteTries < maxIncompleteTries:
		a.incompleteTries++
	default:
		a.Notes.Add("outputs and logs are not stored: %v", err)
		a.reportsBare, a.incompleteTries = true, maxIncompleteTries
	}
	return errors.Join(err, a.save(stage, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Final = nil }))
}
