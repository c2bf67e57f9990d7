package batch

import "time"

// familiesDueForLook returns the families whose folders are to be listed now. Each listing is a request to the file
// server, so it is frequent only while a change is likely. The start of a runner or of a job needs no polling, because
// the job's wrapper announces it; see newsFolder.
func (t *Tracker) familiesDueForLook() map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	isBusy := map[string]bool{} // by the id of a runner
	for _, j := range t.jobs {
		if j.isPacked() && !j.verdict.Record.Ended {
			isBusy[j.runner.ID] = true
		}
	}

	isStarting := map[*pack]bool{} // the runner that seems idle has just taken a ticket
	for _, k := range t.tickets {
		if !k.taken.IsZero() {
			isStarting[k.pack] = true
		}
	}

	due := map[string]bool{}
	for _, p := range t.packs {
		if p.hasIdleRunner(isBusy) && !isStarting[p] || time.Since(p.lookedAt) >= t.cfg.QueryGap {
			due[familyOf(p.name)] = true
		}
	}
	for _, k := range t.tickets {
		if k.isDueForLook() {
			due[familyOf(k.pack.name)] = true
		}
	}
	return due
}

// hasIdleRunner reports whether a runner will soon take a ticket or end. The caller holds mu.
func (p *pack) hasIdleRunner(isBusy map[string]bool) bool {
	for id, r := range p.runners {
		if !r.started.IsZero() && !r.isEnded && !isBusy[id] {
			return true
		}
	}
	return false
}

// isDueForLook reports whether it is time to look whether the ticket was taken. The caller holds mu.
func (k *ticket) isDueForLook() bool {
	if k.job != nil && k.job.hasNews {
		return true
	}
	if k.isReserved() {
		return false
	}
	// After pickUpTime, an open ticket causes the submit of another runner.
	deadline := k.written.Add(pickUpTime)
	needsRunner := k.taken.IsZero() && time.Until(deadline) < lookGap && k.pack.lookedAt.Before(deadline)
	return needsRunner || time.Since(k.pack.lookedAt) >= maxPackLookGap
}
