package agent

import (
	"context"
	"time"

	"consort/agent/rest"
	"consort/agent/status"
	"consort/shared/retry"
)

// This file decides when the agent of a personal site rests; see package rest.

const (
	// restingGap is the pause of the loops that notice a change by another login node, or a problem of the disk.
	restingGap = 30 * time.Second
	// longRestingGap is the pause of the loops whose work matters only to jobs.
	longRestingGap = 10 * time.Minute
	// saveTime lets an editor finish that first renames the old file.
	saveTime = 100 * time.Millisecond
)

// noteOwnerWaits stores what the coordinators have said about the jobs of the site's owner.
func (a *Agent) noteOwnerWaits(waits bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ownerWaits = waits
	a.updateRest()
}

// knownOwnerWaits returns siteapi.PollRequest.OwnerWaits.
func (a *Agent) knownOwnerWaits() *bool {
	if a.rest == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return new(a.ownerWaits)
}

// updateRest must follow each change of the attempts. The caller holds mu.
func (a *Agent) updateRest() { a.rest.Set(!a.ownerWaits && len(a.attempts) == 0) }

// watchOwnFiles lets a resting agent notice at once what its owner changes on this machine.
func (a *Agent) watchOwnFiles(ctx context.Context) {
	stir := func() {
		_ = retry.Sleep(ctx, saveTime) // WatchFiles ends next
		a.rest.Stir()
	}
	files := []string{a.cfg.Policy, a.policy.pinsFile.path, a.cfg.trialFile(), status.DrainFile(a.cfg.State)}
	err := rest.WatchFiles(ctx, stir, files...)
	if err != nil {
		a.logger.Info("without jobs, the agent notices a changed policy only after "+restingGap.String(), "error", err)
	}
}
