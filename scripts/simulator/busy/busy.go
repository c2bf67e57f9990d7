// Package busy simulates clusters that other people keep busy, with queues of hours. The agents' reports come from
// package outlook, and all decisions from package queue.
package busy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

const (
	step   = 5 * time.Second // for a round of a batch system, a poll, or a recall
	warmUp = 24 * time.Hour  // in which only other people submit
	users  = 20
)

// Mode is how much of the scheduler a simulation uses.
type Mode int

// The modes. Each one includes those before it.
const (
	WithoutReports Mode = iota // as with older agents
	WithoutMoves
	WithMoves
)

// job is a job of Consort.
type job struct {
	queue.Movable
	work
	submission string

	batchJob  *batchJob // the latest one
	ended     time.Time
	isDelayed bool // it would have started earlier in a batch queue that it has left
}

func (j *job) ref() siteapi.AttemptRef {
	return siteapi.AttemptRef{Job: j.ID, Epoch: uint64(j.Moves + 1)}
}

// world is one simulation.
type world struct {
	mode  Mode
	now   time.Time
	queue *queue.Queue
	sites []*site
	cores int // of all sites
	ours  load

	jobs      map[string]*job
	unstarted int
}

func (w *world) Movable(ref siteapi.AttemptRef) *queue.Movable { return &w.jobs[ref.Job].Movable }

func (w *world) IsOffering(string) bool { return true }

// Run lets users submit jobs for some time, and continues until all of them have started.
func Run(mode Mode, length time.Duration, seed uint64) Result {
	w := newWorld(mode, seed)
	begin := w.now.Add(warmUp)
	end := begin.Add(length)

	for ; w.now.Before(end) || w.unstarted > 0; w.now = w.now.Add(step) {
		for _, s := range w.sites {
			w.advance(s)
		}
		if w.now.Before(begin) {
			continue
		}

		w.returnRecalled()
		w.poll()
		if w.now.Before(end) {
			w.submit()
		}
		w.schedule()
	}
	return w.result()
}

func newWorld(mode Mode, seed uint64) *world {
	w := &world{mode: mode, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), sites: newSites(), jobs: map[string]*job{}}
	w.queue = queue.New(func(owner string) (string, int) { return owner, 1 })
	if mode == WithMoves {
		w.queue.AllowMoves(w)
	}
	w.ours.rand = rand.New(rand.NewPCG(seed, 0))

	for i, s := range w.sites {
		s.others.rand = rand.New(rand.NewPCG(seed, uint64(i+1)))
		w.cores += s.cores
		policy := &siteapi.PollRequest{Total: s.total(), Accepts: []siteapi.AcceptRule{{}}}
		w.queue.SetSite(shape.Site{Name: s.name, Poll: policy})
	}
	w.queue.Rebuild()
	return w
}

func (w *world) site(name string) *site {
	return w.sites[slices.IndexFunc(w.sites, func(s *site) bool { return s.name == name })]
}

// advance runs the batch system of a site for one step.
func (w *world) advance(s *site) {
	for _, foreign := range s.others.ofOthers(s.cores, w.now) {
		s.enqueue(&batchJob{work: foreign, submitted: w.now})
	}

	for _, b := range s.endJobs(w.now) {
		if b.ours != nil {
			b.ours.ended = w.now
			s.changed = w.now
			w.queue.EndRun(b.ours.ID, w.now)
		}
	}

	for _, b := range s.startJobs(w.now) {
		switch j := b.ours; {
		case j == nil:
		case b.isShadow:
			j.isDelayed = j.isDelayed || j.batchJob.isShadow || j.batchJob.started.IsZero()
		default:
			w.queue.StartRun(j.ID, w.now)
			w.unstarted--
			s.changed = w.now
		}
	}
}

func (w *world) returnRecalled() {
	for ref, name := range w.queue.Recalls() {
		j := w.jobs[ref.Job]
		w.site(name).giveBack(j, w.now)
		j.Moves++
		w.queue.Moved(j.ID, name, w.now)
		w.queue.Put(j.Job)
	}
}

func (w *world) poll() {
	for _, s := range w.sites {
		if !s.isDue(w.now) {
			continue
		}
		p := s.poll(w.now)
		w.queue.SetRoom(s.name, p.Free)
		if w.mode > WithoutReports {
			w.queue.SetReport(s.name, p, w.now)
		}
	}
	for _, s := range w.sites {
		w.grant(w.queue.Match(s.name, state.MaxLeases, w.now))
	}
}

func (w *world) submit() {
	rows := w.ours.ofUser(w.cores)
	if len(rows) == 0 {
		return
	}

	owner := fmt.Sprintf("user-%d", w.ours.rand.IntN(users))
	needs := shape.From(
		&state.Job{Owner: owner, RunLimitSeconds: int64(rows[0].limit.Seconds())},
		&state.Spec{Resources: &command.Resources{Cores: int32(rows[0].cores)}},
	)

	var ids []string
	for _, row := range rows {
		id := fmt.Sprintf("j%08d", len(w.jobs))
		ids = append(ids, id)

		j := &job{work: row, submission: ids[0]}
		j.Job = queue.Job{ID: id, Owner: owner, Needs: needs, Place: w.now.UnixMicro(), IsRow: len(rows) > 1}
		w.jobs[id] = j
		w.unstarted++
		w.queue.Put(j.Job)
	}
	w.grant(w.queue.Place(ids, w.now))
}

func (w *world) schedule() {
	if w.now.Second() == 0 {
		w.queue.KeepRoom(w.now)
	}
	if w.mode == WithMoves {
		w.grant(w.queue.Place(w.queue.EndLateMoves(w.now), w.now))
		w.queue.PlanMoves(w.now)
	}
}

func (w *world) grant(leases []queue.Lease) {
	for _, l := range leases {
		w.site(l.Site).submit(w.jobs[l.Job.ID], w.now)
	}
}
