package attempt

import (
	"context"
	"errors"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	// maxLogTries is how often the agent tries to read the logs of a job that did not succeed.
	maxLogTries = 8
	// bareReportPause is the time after which a report is repeated that nothing more can be taken from.
	bareReportPause = 5 * time.Minute
)

// storeLogsIfPossible sends the logs of a job that did not succeed. Logs that cannot be read do not keep it from ending.
func (a *Attempt) storeLogsIfPossible(ctx context.Context) ([]siteapi.Log, error) {
	if a.reportsBare {
		return nil, nil
	}
	logs, err := a.uploader.Logs(ctx, a.work())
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
