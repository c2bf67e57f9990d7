package batch

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// A successor is a job that the site keeps ready, although the site's limits have no room for it yet. It inherits the
// slot of one running job, its predecessor. Until then its ticket is reserved: no runner is submitted for the ticket,
// and only the predecessor's runner takes it, when the predecessor has ended. So the limits hold without the agent.

const (
	// shortAttempt is the run time up to which the gap between two jobs matters.
	shortAttempt = 30 * time.Second
	// waitsForPredecessor is the reason for a successor.
	waitsForPredecessor = "is next in line in a shared batch job, and starts as soon as an earlier job there has ended"
	// successorReportDelay spares the coordinators a report of that reason for each very short job.
	successorReportDelay = 5 * time.Second
)

// reservedPattern divides the name of a reserved ticket into the predecessor's key and the ordinary name. The shell's *
// does not match the dot.
var reservedPattern = lazyregexp.New(`^\.([A-Za-z0-9-]+\.[0-9]+)\+(.+)$`)

// ShortJob is a packed job that is expected to end soon, and whose runner will then take another ticket.
type ShortJob struct {
	NeedsSuccessor bool // false: an ordinary ticket waits for its runner
}

// ShortJobs returns the running jobs that can be predecessors.
func (t *Tracker) ShortJobs() map[siteapi.AttemptRef]ShortJob {
	t.mu.Lock()
	defer t.mu.Unlock()

	running := map[*pack][]*Job{}
	for _, j := range t.jobs {
		if p := t.packs[j.runner.Name]; p != nil && !j.verdict.Record.Ended && !j.startedSeen.IsZero() {
			running[p] = append(running[p], j)
		}
	}

	short := map[siteapi.AttemptRef]ShortJob{}
	for p, jobs := range running {
		if p.hasLongJobs(jobs) {
			continue
		}
		waiting := t.openTickets(p, 0)
		for _, j := range jobs {
			if time.Since(j.startedSeen) < shortAttempt && p.takesTickets(p.runners[j.runner.ID]) {
				short[siteapi.AttemptRef{Job: j.spec.Job, Epoch: j.spec.Epoch}] = ShortJob{NeedsSuccessor: waiting <= 0}
				waiting--
			}
		}
	}
	return short
}

// hasLongJobs judges by the job that ended last, and before the first end by the running jobs. The caller holds mu.
func (p *pack) hasLongJobs(running []*Job) bool {
	if p.lastRunTime > 0 {
		return p.lastRunTime >= shortAttempt
	}
	for _, j := range running {
		if time.Since(j.startedSeen) >= shortAttempt {
			return true
		}
	}
	return false
}

// takesTickets reports whether a runner, which may be nil, still takes further jobs. The caller holds mu.
func (p *pack) takesTickets(r *runner) bool {
	if r == nil || r.isEnded || p.plan == nil || time.Now().Before(p.refusedUntil) {
		return false
	}

	window := p.plan.window
	if p.yields {
		window = min(window, packTurn)
	}
	return r.started.IsZero() || time.Since(r.started) < window // its job's start can be seen before its own
}

// noteRunTime remembers how long an ended job ran, if it was packed. The caller holds mu.
func (t *Tracker) noteRunTime(j *Job) {
	if p := t.packs[j.runner.Name]; p != nil {
		p.lastRunTime = between(j.startedSeen, time.Now())
	}
}

// SetPredecessor makes the job a successor until hasSlot is closed. It must be called before Submit, by the same
// goroutine. A successor that cannot be packed waits in Submit for its slot.
func (j *Job) SetPredecessor(predecessor siteapi.AttemptRef, hasSlot <-chan struct{}) {
	j.predecessor = Spec{Job: predecessor.Job, Epoch: predecessor.Epoch}.key()
	j.hasSlot = hasSlot
}

// awaitSlot waits until the job is no successor any more.
func (j *Job) awaitSlot(ctx context.Context) error {
	if j.hasSlot == nil {
		return nil
	}
	select {
	case <-j.hasSlot:
		return nil
	case <-ctx.Done():
		j.noteInterruption()
		return context.Cause(ctx)
	}
}

// isReserved reports whether the ticket is a successor's. The caller holds mu.
func (k *ticket) isReserved() bool { return k.predecessor != "" }

// path returns the present name of the ticket's file, relative to packsFolder. The caller holds mu.
func (k *ticket) path() string {
	if !k.isReserved() {
		return k.file
	}
	family, name := filepath.Split(k.file)
	return family + "." + k.predecessor + "+" + name
}

// openTicket offers a reserved ticket to all runners.
func (t *Tracker) openTicket(k *ticket) {
	t.mu.Lock()
	reserved := k.path()
	k.predecessor = ""
	k.written = time.Time{}
	t.mu.Unlock()

	// Usually the predecessor's runner was faster. After any other error, followTaken writes the ticket again.
	err := t.inPacks(func(root *os.Root) error { return root.Rename(reserved, k.file) })

	t.mu.Lock()
	defer t.mu.Unlock()
	k.written = time.Now()
	note(&k.taken, err != nil)
}
