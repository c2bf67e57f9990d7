// Package attempt is the loop that takes one attempt at a job through its stages, from the lease to the commit. It keeps
// the attempt's record in the journal, and reports to the coordinators. Each stage is in the journal before its work
// begins, so that an agent continues after a kill and starts no code twice. DESIGN.md has the stages and their files.
//
// The loop does not know what kind of job it has: package steps chooses a workspace and a launch, which do the work on
// the job's files. Package agent polls the coordinators, and creates, cancels and forgets attempts.
package attempt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/live"
	"consort/agent/attempt/steps"
	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/agent/journal"
	"consort/agent/slots"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// ErrLease means that a journal entry has no lease that this program can read.
var ErrLease = errors.New("this agent cannot read the lease (the description of the job that the coordinators sent)")

// order is a request of the coordinators to end the attempt. A higher one replaces a lower one.
type order int

const (
	orderNone   order = iota
	orderCancel       // the user ended the job: stop it, and report its end
	orderForget       // the coordinators do not need the attempt any more: stop the job, and remove everything
)

// Attempt is one attempt. Run runs it; the other methods may be called at any time.
type Attempt struct {
	Live *live.View

	job       *job.Job
	rt        *Runtime
	leaseText json.RawMessage // as the coordinators sent it
	steps     *steps.Steps
	turn      *launch.Turn
	uploader  *upload.Uploader
	waits     waits
	progress  atomic.Pointer[siteapi.Report] // the last one of a reporter that has not stopped, or nil

	current  atomic.Pointer[record]
	changing sync.Mutex // held by save and amend, so that no change is lost; taken before mu

	mu             sync.Mutex
	order          order
	repeat         bool                    // the coordinators do not have the end that was reported
	endStep        context.CancelCauseFunc // ends the current step
	followed       *batch.Job              // nil: the batch job is not followed
	isRecalled     bool                    // this process has received a recall
	moveReason     string                  // of that recall, if it is a move
	returnReason   string                  // of a recall that the site has begun itself
	isArrayRefused bool                    // see siteapi.ReturnRequest
	queue          queueFacts

	// Used by the goroutine of Run only.
	recovered       bool         // an earlier process may have done more than is in the journal
	unanswered      bool         // the last submit had no answer
	isSubmitted     bool         // the batch system has the job, even if the journal could not be written after that
	isEndAudited    bool         // see auditEnd
	submittedAgain  bool         // see submitAgain
	foundOutputs    []job.Output // nil: not searched yet
	endIntent       func()       // see updateIntent; nil: the Tracker expects nothing
	slow            slowState
	incompleteTries int  // how often the files of a job that did not succeed were sent in vain
	logTries        int  // likewise for its logs
	reportsBare     bool // the end is reported without outputs and logs; see handleRefusal
	resends         int  // see upload.MaxResends

	stoppedForAccess bool // see stopForAccess

	wake      chan struct{} // a value after a change of the batch job, or a new order
	confirmed chan struct{} // closed by Confirm
	confirm   sync.Once
}

// Accept writes a lease to the journal and returns its attempt. The caller must call Run, and, if Unconfirmed returns
// true, have the coordinators confirm the lease.
func Accept(rt *Runtime, lease siteapi.Lease) (*Attempt, error) {
	data, err := json.Marshal(lease)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLease, err)
	}

	stage := journal.Leased
	if lease.Adopt {
		stage = journal.Adopting
	}

	a, err := FromEntry(rt, journal.Entry{Job: lease.Job, Epoch: lease.Epoch, Stage: stage, Lease: data})
	if err != nil {
		return nil, err
	}

	facts := siteapi.Facts{AgentVersion: rt.Version, BatchSystem: rt.System}
	if !lease.Adopt {
		facts.Accepted = now()
	}
	// If a power cut destroys the entry, nothing is lost: the coordinators send the lease again.
	a.recovered = lease.Adopt
	if err := a.save(stage, rt.Journal.PutUnsynced, func(r *record) { r.Facts = facts }); err != nil {
		a.job.Slot.Remove()
		a.job.Room.Remove()
		a.turn.Leave()
		a.updateIntent(false)
		return nil, err
	}

	return a, nil
}

// FromEntry returns the attempt of a journal entry, and adds it to the site's slots and disk.
func FromEntry(rt *Runtime, entry journal.Entry) (*Attempt, error) {
	j := &job.Job{Services: &rt.Services, Notes: new(job.Notes)}
	if err := json.Unmarshal(entry.Lease, &j.Lease); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLease, err)
	}
	if j.Lease.Job != entry.Job || j.Lease.Epoch != entry.Epoch {
		return nil, fmt.Errorf("%w: it is for job %s epoch %d, but the journal entry is for job %s epoch %d",
			ErrLease, j.Lease.Job, j.Lease.Epoch, entry.Job, entry.Epoch)
	}
	r, err := recordOf(entry)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLease, err)
	}

	j.Dir = jobdir.Of(rt.WorkFolder, j.Ref())
	j.Logger = rt.Logger.With("job", entry.Job, "epoch", entry.Epoch)
	needs := j.Lease.Resources
	if r.IsEstimated {
		needs = siteapi.Resources{}
	}
	created := j.Lease.Created
	if j.Lease.ForSlurm.IsTask() { // so that the tasks of one array do not wait for each other
		created = j.Lease.ForSlurm.Round
	}
	j.Slot = slots.Unlimited()
	if j.Lease.ForSlurm == nil {
		j.Slot = rt.Slots.Add(j.Ref(), needs, slotPhase(r))
	}
	j.Room = rt.Disk.Add(j.Dir.Size)
	j.Notes.Restore(r.Facts.CodedNotes())
	j.Notes.Limit(r.Stage == journal.Leased)

	a := &Attempt{
		job: j, rt: rt, leaseText: entry.Lease, turn: rt.order.Join(created), queue: queueFactsOf(r), recovered: true,
		wake: make(chan struct{}, 1), confirmed: make(chan struct{}), endStep: func(error) {},
	}
	a.current.Store(r)
	a.holdRoom(r)
	j.WatchInstall = a.watchInstall
	a.steps = steps.New(j, a.turn, siteAttempts{rt})
	a.steps.Resume(r.Prepared, r.Plan)
	a.Live = live.New(a.steps, func() (*workspace.OnDisk, bool) { return a.onDisk(), a.stage() == journal.Running })
	a.uploader = &upload.Uploader{Job: j, Node: func() string { return a.record().UploadNode }, SaveNode: a.saveUploadNode}
	a.leaveOrderAfterSubmit()
	if r.Stage != journal.Leased {
		a.Confirm()
		a.uploader.Resume()
	}
	return a, nil
}

func (a *Attempt) Ref() siteapi.AttemptRef { return a.job.Ref() }

// Info returns what a poll reports about the attempt.
func (a *Attempt) Info() siteapi.AttemptInfo {
	a.mu.Lock()
	defer a.mu.Unlock()

	info := siteapi.AttemptInfo{
		Job: a.job.Lease.Job, Epoch: a.job.Lease.Epoch, Stage: string(a.stage()),
		Cancelling: a.order != orderNone || a.stage() == journal.Cancelling, Watching: a.Live.IsWatching(),
		Done: isReported(a.stage()), Recallable: a.isRecallable(),
	}

	if since := a.waitsSince(); !since.IsZero() {
		info.WaitSeconds = outlook.WaitSeconds(time.Since(since))
	}
	if a.followed != nil && a.record().Facts.Ended.IsZero() {
		info.RunSeconds = int64(a.followed.Verdict().Ran.Seconds())
	}

	return info
}

// Forgotten reports whether the coordinators do not need the attempt any more. It is only being removed then.
func (a *Attempt) Forgotten() bool { return a.currentOrder() == orderForget }

// isReported reports whether the coordinators have the end of the attempt, so that only their permission to remove it
// is missing.
func isReported(stage journal.Stage) bool {
	return stage == journal.Committed || stage == journal.Closed || stage == unclaimed
}

// Cancel makes the attempt stop its job, because the user ended it.
func (a *Attempt) Cancel() { a.setOrder(orderCancel) }

// Forget makes the attempt stop its job and remove everything.
func (a *Attempt) Forget() { a.setOrder(orderForget) }

// ReportEndAgain makes the attempt report its end again, because the coordinators do not have it.
func (a *Attempt) ReportEndAgain() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !isReported(a.stage()) {
		return // it is being repeated already
	}
	a.repeat = true
	wake.Up(a.wake)
}

func (a *Attempt) setOrder(o order) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o <= a.order {
		return
	}
	a.order = o
	a.endStep(errEndRequested)
	wake.Up(a.wake)
}

func (a *Attempt) currentOrder() order {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.order
}

// Confirm lets the attempt submit its job, because the coordinators have confirmed the lease. Before that, nothing is
// submitted and nothing is reported, because another site may have the lease.
func (a *Attempt) Confirm() { a.confirm.Do(func() { close(a.confirmed) }) }

// Unconfirmed reports whether the coordinators must still confirm the lease. The caller then calls Confirm or Forget.
func (a *Attempt) Unconfirmed() bool {
	select {
	case <-a.confirmed:
		return false
	default:
		return a.stage() == journal.Leased
	}
}
