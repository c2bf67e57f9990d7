package agent

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"consort/agent/status"
	"consort/agent/suspect"
	"consort/shared/atomicfile"
	"consort/shared/siteapi"
)

// suspectsInterval is the time between two looks for broken nodes. Such a node can fail several jobs in a second.
const suspectsInterval = 500 * time.Millisecond

func (a *Agent) suspectsFile() string { return filepath.Join(a.cfg.State, "suspects.json") }

// openSuspects continues with the suspicions of the last process, before any job is submitted.
func (a *Agent) openSuspects() {
	if a.rt.IsLocal {
		return
	}
	saved, err := os.ReadFile(a.suspectsFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.logger.Warn("cannot read the list of suspected nodes; they get jobs again", "error", err)
	}
	a.rt.Suspects = suspect.New(saved, a.logger)
	a.reviewSuspects()
}

// watchSuspects keeps jobs away from broken nodes until ctx ends.
func (a *Agent) watchSuspects(ctx context.Context) {
	if a.rt.Suspects == nil {
		return
	}
	saved, _ := os.ReadFile(a.suspectsFile()) // openSuspects has logged the error
	for {
		if len(a.suspectedNodes()) > 0 { // the owner can resume them
			a.rest.AwaitEnd(ctx, restingGap)
		} else {
			a.rest.AwaitEnd(ctx, longRestingGap)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(suspectsInterval):
		case <-a.rt.Suspects.Urgent():
		}
		a.reviewSuspects()
		now, err := a.rt.Suspects.Save()
		if err == nil && !bytes.Equal(now, saved) {
			saved, err = now, atomicfile.Write(a.suspectsFile(), now, 0o600)
		}
		if err != nil {
			a.logger.Warn("cannot save the list of suspected nodes; a restart would forget it", "error", err)
		}
	}
}

func (a *Agent) reviewSuspects() {
	watch := a.rt.Suspects
	if len(a.suspectedNodes()) > 0 || len(watch.Avoidances()) > 0 {
		for _, node := range status.TakeResumedNodes(a.cfg.State) {
			watch.Resume(node)
		}
	}
	watch.Review(func() (running []suspect.Job) {
		for _, at := range a.allAttempts() {
			if job, ok := at.Running(); ok {
				running = append(running, job)
			}
		}
		return running
	})
	a.suspects.Store(new(watch.Blamed(a.batch.Avoid(watch.Avoidances()))))
}

// suspectedNodes returns the nodes that the administrator sees.
func (a *Agent) suspectedNodes() []siteapi.Suspect {
	if all := a.suspects.Load(); all != nil {
		return *all
	}
	return nil
}
