// Package outlook decides whether jobs would start in a batch queue, from the idle nodes and from what has happened to
// the site's own jobs. The rules are the same for all batch systems. The package has no clock, goroutines or I/O, so
// the simulator uses it as the agent does.
//
//   - history.go: starts, run times, and whether the room of an ended job goes to the site's next job
//   - blocked.go: sizes of jobs that do not start although nodes are idle
//   - turnover.go: when running jobs will leave their room
//   - room.go: arithmetic with free parts of nodes
//   - news.go: which changes of a report are worth a new poll
package outlook

import (
	"cmp"
	"slices"
	"time"

	"consort/shared/siteapi"
)

// Job is an attempt at the site. A time is zero until the event has happened.
type Job struct {
	ID       siteapi.AttemptRef
	Code     string // jobs with the same text are expected to have similar run times
	Demand   siteapi.Demand
	RunLimit int64 // in seconds; 0: none

	Ready   time.Time // its preparation has ended, and its wait has begun
	Started time.Time
	Ended   time.Time // only with Started

	// PackagesAwaited is since when the job waits for its packages. It can move meanwhile, but its wait says nothing about
	// jobs of its size.
	PackagesAwaited time.Time
	IsInstalling    bool // the installation is under way, so the job counts as next

	NeedsSlot bool // it waits in the agent, so its wait says nothing about the batch system
	IsPacked  bool // it has started in a batch job that takes further jobs
}

func (j *Job) size() siteapi.JobSize { return j.Demand.Size(j.RunLimit) }

// Nodes is the last answer of the batch system about its idle nodes.
type Nodes struct {
	Idle     []siteapi.NodeKind
	Asked    time.Time // when the query began; zero: the batch system does not say what is idle
	AreWhole bool      // each job takes whole nodes
}

// Report is the outlook at one moment. The caller fills in Partition, Cores and IsResting.
type Report struct {
	siteapi.BatchQueue
	Next       map[siteapi.AttemptRef]bool // has all waiting jobs; the value is AttemptInfo.IsNext
	NeedsNodes bool                        // a job is overdue, and only a newer answer about the nodes can show why

	settled []siteapi.AttemptRef // the jobs that have waited for settleTime
}

// Queue remembers what has happened in one batch queue. The zero value is ready. It is not safe for concurrent use.
type Queue struct {
	// Patience is how long a healthy batch system may need to start a job on idle nodes. 0: 8 s.
	Patience time.Duration

	jobs  map[siteapi.AttemptRef]*followed
	round uint64 // counts the calls of Report

	history
	blocks []block
	doubts []doubt
}

// followed is a job with what earlier reports have found.
type followed struct {
	Job
	round     uint64    // in which it was last listed
	fitsSince time.Time // since when there is idle room for it; zero: there is none
	nextSince time.Time // since when it is expected to get the room of another job
}

func (q *Queue) patience() time.Duration { return cmp.Or(q.Patience, 8*time.Second) }

// Report learns from the changes since the last call, and returns the outlook. Call it after each change, and every
// few seconds while jobs wait.
//
// jobs are all jobs of the queue, in any order. List an ended job at least once. A waiting job that is no longer listed
// has been moved or cancelled.
func (q *Queue) Report(now time.Time, nodes Nodes, jobs []Job) Report {
	running, pending := q.follow(now, jobs)
	q.judgeStarts(now)
	q.judgeVacancies(now, nodes, pending)
	q.forgetOld(now, nodes)

	r := Report{Next: make(map[siteapi.AttemptRef]bool, len(pending))}
	r.IsIdleUnknown = nodes.Asked.IsZero()
	r.WholeNodes = nodes.AreWhole
	r.NeedsNodes = q.judgeWaits(now, nodes, pending)
	r.Blocked = q.blockedSizes(now)
	q.describeStarts(now, &r.BatchQueue)

	idle := q.idleNow(now, nodes, running)
	lanes := q.lanes(now, &r.BatchQueue, running)
	for _, j := range pending {
		getsIdle := !j.NeedsSlot && !r.IsBlocked(j.size()) && idle.take(j.Demand, nodes.AreWhole)
		if getsIdle {
			lanes = q.addLane(lanes, &j.Job, 0)
		}
		getsLane := !getsIdle && q.takeLane(now, lanes, j)
		if j.Ready.IsZero() {
			if !j.PackagesAwaited.IsZero() {
				r.addMovable(j.ID, now.Sub(j.PackagesAwaited), j.IsInstalling)
			}
			continue
		}

		note(&j.fitsSince, now, getsIdle || !j.NeedsSlot && idle.fits(j.Demand))
		r.addWaiting(j.ID, now.Sub(j.Ready), getsIdle || getsLane)
	}

	r.Idle = Merge(idle)
	r.Turnover = turnover(lanes)
	return r
}

func (r *Report) addWaiting(id siteapi.AttemptRef, wait time.Duration, isNext bool) {
	r.Waiting++
	r.LongestWaitSeconds = max(r.LongestWaitSeconds, WaitSeconds(wait))
	r.addMovable(id, wait, isNext)
}

func (r *Report) addMovable(id siteapi.AttemptRef, wait time.Duration, isNext bool) {
	r.Next[id] = isNext
	if wait >= settleTime {
		r.settled = append(r.settled, id)
	}
}

// WaitSeconds rounds up the wait of a job that has not started. The result is at least 1.
func WaitSeconds(wait time.Duration) int64 { return max(1, int64((wait+time.Second-1)/time.Second)) }

// follow notes the starts, ends and withdrawals since the last call. pending are the jobs that have not started, in the
// order in which they will probably start.
func (q *Queue) follow(now time.Time, jobs []Job) (running, pending []*followed) {
	if q.jobs == nil {
		q.jobs = map[siteapi.AttemptRef]*followed{}
	}
	q.round++

	var events []event
	for _, job := range jobs {
		j := q.jobs[job.ID]
		if j == nil {
			j = &followed{}
			q.jobs[job.ID] = j
		}
		if j.Started.IsZero() && !job.Started.IsZero() {
			events = append(events, event{job.Started, job, q.noteStart})
		}
		if j.Ended.IsZero() && !job.Ended.IsZero() {
			events = append(events, event{job.Ended, job, q.noteEnd})
		}
		j.Job = job
		j.round = q.round

		if job.Started.IsZero() {
			pending = append(pending, j)
		} else if job.Ended.IsZero() {
			running = append(running, j)
		}
	}

	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	for _, e := range events {
		e.note(e.job)
	}

	q.dropUnlisted(now)
	slices.SortFunc(pending, byWait)
	return running, pending
}

// event is the start or the end of a job.
type event struct {
	at   time.Time
	job  Job
	note func(Job)
}

func (q *Queue) dropUnlisted(now time.Time) {
	var withdrawn []*followed
	for id, j := range q.jobs {
		if j.round == q.round {
			continue
		}
		delete(q.jobs, id)
		if j.Started.IsZero() {
			withdrawn = append(withdrawn, j)
		}
	}

	slices.SortFunc(withdrawn, byWait) // a simulation must be repeatable
	for _, j := range withdrawn {
		q.noteWithdrawal(now, j)
	}
}

// byWait puts the longest wait first, and jobs that are being prepared last.
func byWait(a, b *followed) int {
	switch {
	case a.Ready.Equal(b.Ready):
		return cmp.Compare(a.ID.Job, b.ID.Job)
	case a.Ready.IsZero():
		return 1
	case b.Ready.IsZero():
		return -1
	}
	return a.Ready.Compare(b.Ready)
}

// idleNow corrects the answer of the batch system by the starts and ends since then.
func (q *Queue) idleNow(now time.Time, nodes Nodes, running []*followed) room {
	if nodes.Asked.IsZero() {
		return nil
	}

	idle := room(slices.Clone(nodes.Idle))
	for _, j := range q.ended {
		if q.passesOn && q.isPrompt && !j.Started.After(nodes.Asked) {
			idle.add(roomOf(j.Demand))
		}
	}
	for _, j := range running {
		if j.Started.After(nodes.Asked) {
			idle.take(j.Demand, nodes.AreWhole)
		}
	}

	// The batch system counts a core as busy while a job is being cleaned up, or while a runner waits for a ticket.
	var vacant room
	for _, j := range q.usableVacancies(now) {
		vacant.add(roomOf(j.Demand))
	}
	if vacant.cores() > idle.cores() {
		return vacant
	}
	return idle
}

// note sets since to the time since which something is true, or to zero if it is not.
func note(since *time.Time, now time.Time, isTrue bool) {
	if !isTrue {
		*since = time.Time{}
	} else if since.IsZero() {
		*since = now
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
