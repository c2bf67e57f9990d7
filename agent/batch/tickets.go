package batch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/wake"
)

// ticket is an attempt that waits for a runner.
type ticket struct {
	pack *pack
	file string // relative to packsFolder; see path

	caller context.Context // of the job's Submit; nil: the ticket is of an earlier run of the agent

	// The tracker's mu guards these.
	job     *Job      // that waits in Submit; nil: none, as after a restart of the agent
	since   time.Time // when it began to wait
	written time.Time // zero: it is being written
	taken   time.Time // since when its file is missing; zero: it is there
	losses  int       // how often it was taken in vain
	deleted bool      // it was taken, and the attempt's wrapper is gone
	news    chan struct{}

	predecessor string // key of the attempt whose runner alone may take it; empty: any runner
}

// isOpen reports whether any runner could take the ticket. The caller holds mu.
func (k *ticket) isOpen() bool { return k.taken.IsZero() && !k.isReserved() && !k.written.IsZero() }

// key identifies an attempt in the name of a ticket.
func (s Spec) key() string { return fmt.Sprintf("%s.%d", s.Job, s.Epoch) }

// submitPacked offers the job to runners, and waits until its wrapper has started. If isPacked is false and there
// is no error, the job needs a batch job of its own.
func (j *Job) submitPacked(ctx context.Context, waiting func(reason string)) (isPacked bool, err error) {
	t := j.tracker
	t.LearnCapacity(ctx) // for the longest wall time; without an answer, the job is not packed
	if ctx.Err() != nil {
		j.noteInterruption()
		return false, context.Cause(ctx)
	}
	plan := t.planPack(j.spec)
	if plan == nil {
		return false, nil
	}
	j.withdrawTicket()
	k := t.newTicket(ctx, j, plan)
	if k == nil {
		return false, nil
	}

	if err := t.writeTicket(k); err != nil {
		t.cfg.Logger.Warn("cannot write the file that hands the job to a pilot job; the job gets a batch job of "+
			"its own", "name", j.spec.Name, "error", err)
		j.withdrawTicket()
		return false, nil
	}
	t.mu.Lock()
	j.acceptedAt = j.ref.Submitted
	t.mu.Unlock()
	return j.awaitRunner(ctx, k, waiting)
}

// newTicket returns the ticket of a job, or nil if it has no partners or runners were refused lately.
func (t *Tracker) newTicket(ctx context.Context, j *Job, plan *packPlan) *ticket {
	now := time.Now()
	dir, err := filepath.Rel(t.cfg.Work, j.spec.Dir)
	name := fmt.Sprintf("%019d,%d,%s,%s", now.UnixNano(), wholeSeconds(j.spec.RunLimit), j.spec.key(),
		strings.ReplaceAll(dir, "/", ","))
	if err != nil || strings.Contains(dir, ",") || !ticketPattern.MatchString(name) {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.packs[plan.runner.Name]; p != nil && now.Before(p.refusedUntil) || !t.hasPartner(j, plan) {
		return nil
	}
	delete(t.bursts.expected, j.spec.Name)

	p := t.pack(plan.runner.Name)
	p.plan, p.used = plan, now
	k := &ticket{pack: p, file: filepath.Join(familyOf(p.name), name), job: j, since: now, news: make(chan struct{}, 1)}
	k.caller, k.predecessor = ctx, j.predecessor
	t.tickets[j.spec.key()] = k
	j.ref.Submitted = now
	return k
}

// hasPartner reports whether another job could share a batch job with j. The caller holds mu.
func (t *Tracker) hasPartner(j *Job, plan *packPlan) bool {
	for name, p := range t.packs {
		if running, waiting := p.count(); familyOf(name) == familyOf(plan.runner.Name) && running+waiting > 0 {
			return true
		}
	}

	own := j.spec.kind()
	isEqual := func(k kind) bool { return k.owner == own.owner && k.resources == own.resources }
	t.bursts.dropOld()
	for name, e := range t.bursts.expected {
		if name != j.spec.Name && isEqual(e.kind) {
			return true
		}
	}
	for _, other := range t.jobs {
		if k := other.spec.kind(); other != j && !other.closed && isEqual(k) && k.placement == own.placement {
			return true
		}
	}
	return false
}

// awaitRunner waits until the wrapper has started, or until the runners of the pack are refused.
func (j *Job) awaitRunner(ctx context.Context, k *ticket, waiting func(reason string)) (isPacked bool, err error) {
	t := j.tracker
	reported := ""
	firstReportAfter := time.Second // a runner that has just become free needs no explanation
	if j.hasSlot != nil {
		firstReportAfter = successorReportDelay
	}
	firstReport := time.NewTimer(firstReportAfter)
	defer firstReport.Stop()
	hasSlot := j.hasSlot
	for {
		select {
		case <-hasSlot:
			hasSlot = nil
			t.openTicket(k)
		case <-k.news:
		case <-firstReport.C:
		case <-ctx.Done(): // the ticket stays, as a batch job would. Cancel and Find withdraw it
			j.noteInterruption()
			t.mu.Lock()
			k.job, k.since = nil, time.Now()
			t.mu.Unlock()
			return true, context.Cause(ctx)
		}

		t.mu.Lock()
		isDeleted := k.deleted
		isStarted, isRefused, reason := j.hasBegun(), time.Now().Before(k.pack.refusedUntil), k.pack.reason
		if k.isReserved() {
			reason = waitsForPredecessor
		}
		if isStarted || isDeleted {
			k.pack.lastStart, k.pack.failures = time.Now(), 0
		}
		t.mu.Unlock()
		switch {
		case isStarted:
			j.withdrawTicket() // it may have been written again
			j.setID("")
			return true, nil
		case isDeleted:
			j.withdrawTicket()
			return true, ErrDeleted
		case isRefused:
			return false, j.unpack()
		case reason != reported && time.Since(k.since) >= firstReportAfter:
			reported = reason
			waiting(reason)
		}
	}
}

// hasBegun reports whether the wrapper has started. The file started has the runner's id a moment later, unless the
// code has damaged it. The caller holds mu.
func (j *Job) hasBegun() bool {
	e := &j.evidence
	return e.started.isComplete() || e.exit != nil || e.started != nil && time.Since(j.startedSeen) >= e.queryGap
}

// unpack prepares a job with a ticket for a batch job of its own.
func (j *Job) unpack() error {
	isTaken := j.withdrawTicket()
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	j.acceptedAt = time.Time{}
	if isTaken {
		return fmt.Errorf("%w: a pilot job took the job just when the other pilot jobs were refused", ErrAmbiguous)
	}
	return nil
}

// writeTicket creates the file of a ticket.
func (t *Tracker) writeTicket(k *ticket) error {
	t.mu.Lock()
	path := k.path()
	t.mu.Unlock()

	err := t.createInPacks(path)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		k.written, k.taken = time.Now(), time.Time{}
	}
	wake.Up(t.packsWanted)
	return err
}

// withdrawTicket removes the job's ticket, if it has one. It reports whether a runner may have been faster.
func (j *Job) withdrawTicket() (isTaken bool) {
	t := j.tracker
	t.mu.Lock()
	k := t.tickets[j.spec.key()]
	delete(t.tickets, j.spec.key())
	if k == nil {
		t.mu.Unlock()
		return false
	}
	isGone, path := !k.taken.IsZero(), k.path()
	t.mu.Unlock()
	return isGone || t.removeInPacks(path) != nil
}

// awaitTicket is the last step of Find. Afterwards no runner starts the job, unless it has already.
func (j *Job) awaitTicket(ctx context.Context) error {
	if !j.withdrawTicket() {
		return nil
	}
	if j.tracker.readFiles(j); j.isKnown() {
		return nil
	}
	return errors.Join(j.tracker.awaitQuery(ctx), j.tracker.awaitQuery(ctx))
}

// lookForTickets notices which tickets of a family were taken, and which of their attempts have started.
func (t *Tracker) lookForTickets(family string, tickets []*ticket) {
	begun := time.Now()
	names, err := t.listInPacks(family)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	isThere := map[string]bool{}
	for _, name := range names {
		isThere[filepath.Join(family, name)] = true
	}

	for _, k := range tickets {
		t.mu.Lock()
		if !k.written.IsZero() && k.written.Before(begun) {
			note(&k.taken, !isThere[k.path()])
		}
		j, taken := k.job, k.taken
		mayHaveStarted := j != nil && (j.hasNews || time.Since(taken) >= pickUpTime) // the news can get lost
		t.mu.Unlock()
		if mayHaveStarted && !taken.IsZero() {
			t.followTaken(j, k, taken)
		}
	}
}

// followTaken looks for the start of a job whose ticket was taken. If there is none, either the code has deleted the
// job's files, or the runner has probably died. In the second case, the job gets its place back.
func (t *Tracker) followTaken(j *Job, k *ticket, taken time.Time) {
	t.readFiles(j)
	t.mu.Lock()
	isStarted := j.hasBegun()
	isLost := j.evidence.started == nil && t.tickets[j.spec.key()] == k && time.Since(taken) >= t.cfg.QueryGap
	t.mu.Unlock()
	if isStarted {
		wake.Up(k.news)
	} else if isLost {
		t.replaceTicket(j, k)
	}
}

// replaceTicket writes a ticket again that was taken in vain, unless there is no wrapper to run.
func (t *Tracker) replaceTicket(j *Job, k *ticket) {
	_, err := os.Lstat(filepath.Join(j.spec.Dir, WrapperFile))
	isDeleted := errors.Is(err, fs.ErrNotExist)
	t.mu.Lock()
	if k.deleted = isDeleted; isDeleted {
		wake.Up(k.news)
	} else if k.losses++; k.losses >= maxFailedStarts {
		t.refuse(k.pack, "pilot jobs have taken the job "+j.spec.Name+" several times without starting it")
	}
	t.mu.Unlock()
	if isDeleted {
		return
	}
	if err := t.writeTicket(k); err != nil {
		t.cfg.Logger.Debug("cannot rewrite the file that hands the job to a pilot job", "name", j.spec.Name, "error", err)
	}
}

// ticketsByFamily returns all tickets.
func (t *Tracker) ticketsByFamily() map[string][]*ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	families := map[string][]*ticket{}
	for _, k := range t.tickets {
		families[familyOf(k.pack.name)] = append(families[familyOf(k.pack.name)], k)
	}
	return families
}

// ticketsOf returns the tickets of a pack. The caller holds mu.
func (t *Tracker) ticketsOf(p *pack) []*ticket {
	return slices.DeleteFunc(slices.Collect(maps.Values(t.tickets)), func(k *ticket) bool { return k.pack != p })
}

// announce wakes all jobs that wait for the runners of a pack. The caller holds mu.
func (t *Tracker) announce(p *pack) {
	for _, k := range t.ticketsOf(p) {
		wake.Up(k.news)
	}
}
