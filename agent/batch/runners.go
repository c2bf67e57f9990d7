package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/jobfile"
	"consort/shared/retry"
	"consort/shared/wake"
)

const (
	// fewRunners is how many runners of a pack may always wait in the queue.
	fewRunners = 8
	// pickUpTime is how long a runner that is free needs to take a ticket.
	pickUpTime = time.Second
	// refusedTime is how long the jobs of a pack get batch jobs of their own after its runners were refused.
	refusedTime = 10 * time.Minute
	// waitsInQueue is the reason for a job that waits for a runner, if there is no better one.
	waitsInQueue = "waits in the batch queue"
)

// pack is the runners for one kind of job. The tracker's mu guards it.
type pack struct {
	name    string
	plan    *packPlan          // nil: it is of an earlier run of the agent, and has got no ticket since
	runners map[string]*runner // by id; those that the queue lists as alive, or will list
	reason  string             // why its jobs wait
	isHeld  bool               // a person holds all its runners

	dismissed    []string  // ids of runners that have left the queue, and whose files are to be removed
	used         time.Time // when it last had tickets or runners
	submitted    time.Time // when runners were last submitted
	lastStart    time.Time // of one of its jobs
	failures     int       // runners that have ended since then without work, although there was some
	refusedUntil time.Time
	lookedAt     time.Time // when its folder was last listed
	yieldChecked time.Time
	hasYieldFile bool
	avoids       []string // nodes that have a file among the tickets, if isMarked
	isMarked     bool

	yields      bool          // another owner waits
	lastRunTime time.Duration // of the job that ended last; 0: none has
}

// runner is a batch job of a pack.
type runner struct {
	known       time.Time // when it was submitted or first listed
	started     time.Time // when its start was seen
	isEnded     bool
	isDismissed bool
}

// pack returns the pack with a name, which may be new. The caller holds mu.
func (t *Tracker) pack(name string) *pack {
	if t.packs[name] == nil {
		t.packs[name] = &pack{name: name, runners: map[string]*runner{}, reason: waitsInQueue, used: time.Now()}
	}
	return t.packs[name]
}

func (r *runner) waits() bool { return r.started.IsZero() && !r.isEnded && !r.isDismissed }

func (p *pack) count() (running, waiting int) {
	for _, r := range p.runners {
		if r.waits() {
			waiting++
		} else if !r.isEnded && !r.isDismissed {
			running++
		}
	}
	return running, waiting
}

// openTickets counts the tickets that any runner could have taken for a time. The caller holds mu.
func (t *Tracker) openTickets(p *pack, age time.Duration) int {
	tickets := 0
	for _, k := range t.ticketsOf(p) {
		if k.isOpen() && time.Since(k.written) >= age {
			tickets++
		}
	}
	return tickets
}

// runnersFor returns how many runners it takes to start the tickets that have waited for a time. The caller holds mu.
func (t *Tracker) runnersFor(p *pack, age time.Duration) int {
	lanes := 1
	if p.plan != nil {
		lanes = p.plan.lanes
	}
	return (t.openTickets(p, age) + lanes - 1) / lanes
}

// wantedRunners is runnersFor without the tickets of jobs that were aborted or recalled. The caller holds mu.
func (t *Tracker) wantedRunners(p *pack) int {
	tickets := 0
	for _, k := range t.ticketsOf(p) {
		if k.isOpen() && (k.caller == nil || k.caller.Err() == nil) {
			tickets++
		}
	}
	return (tickets + p.plan.lanes - 1) / p.plan.lanes
}

// missingRunners returns how many runners to submit. All that have work and fit into the partition wait together, so
// that no job waits in the queue twice. Beyond that, a few wait to replace the running ones, or for a cluster that
// grows on demand. The caller holds mu.
func (t *Tracker) missingRunners(p *pack) int {
	if p.plan == nil || time.Now().Before(p.refusedUntil) {
		return 0
	}
	running, waiting := p.count()
	placement := p.plan.runner.Placement.Key()
	// At a limit on submitted jobs, a pack that has runners leaves the next free place to others.
	if time.Now().Before(t.runnerPause[placement].until) || running+waiting > 0 && t.submitWaits(placement) {
		return 0
	}

	needed := t.runnersFor(p, 0)
	if running > 0 {
		needed = t.runnersFor(p, pickUpTime)
	}
	for _, r := range p.runners {
		if !r.isEnded && !r.started.IsZero() && time.Since(r.started) < pickUpTime {
			needed--
		}
	}

	mayWait := max(fewRunners, p.plan.fit-running, running*5/4)
	isArriving := t.runnersFor(p, 0) > t.runnersFor(p, burstGap) && t.runnersFor(p, maxBurstWait) <= waiting
	isEnough := needed >= mayWait || needed == p.plan.fit
	if isArriving && !isEnough && (running == 0 || waiting > 0) {
		return 0 // one array for the whole burst: a second submit would miss the scheduler's round
	}
	return min(min(needed, mayWait, t.wantedRunners(p))-waiting, maxArray)
}

// submitWaits reports whether a job of a placement waits for the submit of its own batch job. The caller holds mu.
func (t *Tracker) submitWaits(placement string) bool {
	return slices.ContainsFunc(t.submits, func(s *submission) bool { return s.kind.placement == placement })
}

// sendRunners submits runners, first for the pack that has the fewest.
func (t *Tracker) sendRunners(ctx context.Context) {
	var calls cost
	for retry.Sleep(ctx, calls.usual) == nil {
		t.mu.Lock()
		packs := slices.SortedFunc(maps.Values(t.packs), func(a, b *pack) int { return len(a.runners) - len(b.runners) })
		i := slices.IndexFunc(packs, func(p *pack) bool { return t.missingRunners(p) > 0 })
		if i < 0 {
			t.mu.Unlock()
			t.awaitWork(ctx, t.runnersWanted, time.Minute)
			continue
		}
		p, plan, n := packs[i], packs[i].plan, t.missingRunners(packs[i])
		t.mu.Unlock()

		begun := time.Now()
		ids, err := t.submitRunners(ctx, p, plan, max(1, n))
		calls.add(begun, !Result{Err: err}.isUnanswered())
		t.noteRunners(p, ids, err, begun, calls.usual)
		wake.Up(t.queryWanted)
	}
}

// submitRunners submits up to n runners, as one array if that is possible. It can return both ids and an error.
func (t *Tracker) submitRunners(ctx context.Context, p *pack, plan *packPlan, n int) (ids []string, err error) {
	haveWork := func(runners int) func() bool {
		return func() bool {
			t.mu.Lock()
			defer t.mu.Unlock()
			return t.wantedRunners(p) >= runners
		}
	}

	if err := t.writeRunner(plan); err != nil {
		return nil, fmt.Errorf("%w: write the script: %w", ErrRejected, err)
	}
	for t.arraySystem != nil && n > 1 {
		ids, err = t.submitArrayAvoiding(ctx, plan.runner, n, haveWork(n))
		if !errors.Is(err, ErrRejected) && !errors.Is(err, ErrBusy) {
			return ids, err
		}
		if n <= fewRunners {
			break
		}
		n = max(fewRunners, n/4) // the site may limit the size of arrays, or the number of submitted jobs
	}

	for range min(n, submitBatch) {
		r := t.submitAvoiding(ctx, plan.runner, haveWork(len(ids)+1))
		if r.Err != nil {
			return ids, r.Err
		}
		ids = append(ids, r.ID)
	}
	return ids, nil
}

// writeRunner writes the script of a pack, unless it is there: on NFS, a runner could not read on in a replaced file.
func (t *Tracker) writeRunner(plan *packPlan) error {
	if CheckWrapper(plan.runner.Wrapper) == nil {
		return nil
	}
	if err := t.createInPacks(filepath.Join(plan.runner.Name, WrapperFile)); err != nil {
		return err
	}
	indexVariable := ""
	if t.arraySystem != nil {
		indexVariable = t.arraySystem.IndexVariable()
	}
	script := plan.script(t.cfg.Work, indexVariable)
	return jobfile.Write(filepath.Dir(plan.runner.Dir), plan.runner.Wrapper, script, 0o700)
}

// noteRunners stores the answer to a submit of runners, which began at a time. usual is how long a submit takes.
func (t *Tracker) noteRunners(p *pack, ids []string, err error, begun time.Time, usual time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, placement := time.Now(), p.plan.runner.Placement.Key()
	p.submitted = now
	t.noteSubmitted(len(ids))
	for _, id := range ids {
		if p.runners[id] == nil {
			p.runners[id] = &runner{known: now}
		}
	}

	switch {
	case err == nil, errors.Is(err, errUnwanted):
	case Result{Err: err}.isUnanswered(): // the queue shows them, if they exist
		t.runnerPause[placement] = fixedPause(2 * t.cfg.QueryGap)
	case errors.Is(err, ErrBusy):
		t.runnerPause[placement] = t.pauseAfter(begun, usual)
		if len(p.runners) == 0 {
			t.busy[placement] = busyState{err.Error(), t.runnerPause[placement]}
			t.setReason(p, err.Error())
		}
	default:
		t.refuse(p, err.Error())
	}
}

// setReason stores why the jobs of a pack wait. The caller holds mu.
func (t *Tracker) setReason(p *pack, reason string) {
	if p.reason != reason {
		p.reason = reason
		t.announce(p)
	}
}

// refuse gives the jobs of a pack batch jobs of their own for a while. So each job gets its own answer, and a limit
// that only the longer wall time of a runner exceeds stops nothing. The caller holds mu.
func (t *Tracker) refuse(p *pack, reason string) {
	if time.Now().After(p.refusedUntil) {
		t.cfg.Logger.Warn("shared batch jobs do not start; for ten minutes, each job of this kind gets its own "+
			"batch job",
			"name", p.name, "reason", reason)
	}
	p.refusedUntil, p.failures = time.Now().Add(refusedTime), 0
	t.announce(p)
}

// compareRunners notes what the queue's answer says about the runners, and cancels those that would find no work.
func (t *Tracker) compareRunners(ctx context.Context, list []Status, begun time.Time) {
	alive := map[string][]Status{}
	for _, s := range list {
		if s.State != Ended && isPackName(s.Name) {
			alive[s.Name] = append(alive[s.Name], s)
		}
	}

	var surplus []Ref
	t.mu.Lock()
	for name, p := range t.packs {
		t.dropRunners(p, alive[name], begun)
		surplus = append(surplus, t.noteListed(p, alive[name])...)
	}
	t.mu.Unlock()

	if surplus = slices.DeleteFunc(surplus, func(r Ref) bool { return !t.dismiss(r) }); len(surplus) == 0 {
		return
	}
	if err := t.system.Cancel(ctx, surplus); err != nil && ctx.Err() == nil {
		t.cfg.Logger.Warn("cannot cancel shared batch jobs; trying again", "jobs", len(surplus), "error", err)
	}
}

// dropRunners forgets the runners that have left the queue. The caller holds mu.
func (t *Tracker) dropRunners(p *pack, alive []Status, begun time.Time) {
	isAlive := map[string]bool{}
	for _, s := range alive {
		isAlive[s.ID] = true
	}
	tickets := t.ticketsOf(p)
	for id, r := range p.runners {
		if isAlive[id] || r.known.After(begun) {
			continue
		}
		delete(p.runners, id)
		if r.isDismissed {
			p.dismissed = append(p.dismissed, id)
		}
		t.shortenPauses() // the queue may never have listed it
		hadWork := slices.ContainsFunc(tickets, func(k *ticket) bool {
			return k.job != nil && !k.isReserved() && k.since.Before(r.known)
		})
		if hadWork && !r.isDismissed && p.lastStart.Before(r.known) {
			p.failures++
		}
	}
	if p.failures >= maxFailedStarts {
		t.refuse(p, "the pilot jobs have ended without starting a job")
	}
}

// noteListed notes the runners that are alive, and returns the waiting ones that are not needed. The caller holds mu.
func (t *Tracker) noteListed(p *pack, alive []Status) (surplus []Ref) {
	var waiting []Status
	for _, s := range alive {
		if p.runners[s.ID] == nil { // of an earlier run of the agent, or of a submit without an answer
			p.runners[s.ID] = &runner{known: time.Now()}
		}
		if s.State.waits() {
			waiting = append(waiting, s)
		}
		if s.State == Stuck {
			t.refuse(p, s.Reason)
		}
	}
	p.isHeld = len(alive) > 0 && !slices.ContainsFunc(alive, func(s Status) bool { return s.State != Held })
	if len(waiting) > 0 {
		t.setReason(p, cmp.Or(waiting[0].Reason, waitsInQueue))
	} else if len(alive) > 0 {
		t.setReason(p, waitsInQueue)
	}

	// The oldest ones keep their place in the queue.
	slices.SortStableFunc(waiting, func(a, b Status) int {
		return cmp.Or(p.runners[a.ID].known.Compare(p.runners[b.ID].known), a.Index-b.Index)
	})
	needed := t.runnersFor(p, 0)
	for _, s := range waiting {
		if needed > 0 && s.State != Stuck && !p.runners[s.ID].isDismissed {
			needed--
		} else {
			surplus = append(surplus, s.Ref)
		}
	}
	return surplus
}

// dismiss makes sure that a runner never takes a ticket, so that it can be cancelled. It fails if the runner has
// started since the queue's answer.
func (t *Tracker) dismiss(ref Ref) bool {
	name := filepath.Join(ref.Name, ref.ID+runSuffix)
	err := t.inPacks(func(root *os.Root) error {
		err := root.Mkdir(name, 0o700)
		if info, _ := root.Lstat(name); info != nil && info.IsDir() || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.packs[ref.Name]; p != nil && p.runners[ref.ID] != nil {
		p.runners[ref.ID].isDismissed = true
	}
	return true
}
