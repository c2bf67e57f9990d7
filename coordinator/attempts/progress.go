package attempts

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/progress"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

const (
	// progressAtOnce is how many reports a follower gets with one call.
	progressAtOnce = 200
	// pruneEvery is the shortest time between two searches for the reports of attempts that have ended.
	pruneEvery = time.Minute
)

// Progress keeps what running codes report about their progress. It is only in memory, and never in the Raft log: the
// leader gets each report, and the other nodes copy it. So reading it costs no call. Sites repeat their reports,
// so progress is missing for up to 90 seconds after a restart of all nodes.
type Progress struct {
	hub     *watch.Hub
	active  func(job string) *state.ActiveJob
	changes *watch.Changes // by job

	storeAtLeader func(context.Context, attemptProgress) (struct{}, error) // see Share

	mu     sync.RWMutex
	byJob  map[string]attemptProgress
	pruned time.Time
}

// attemptProgress is the last report of an attempt.
type attemptProgress struct {
	Attempt siteapi.AttemptRef
	Owner   string
	Report  progress.Report
	// BeforeStart means that the report is about the inputs.
	BeforeStart bool `json:",omitzero"`
}

// progressKey returns under which name the report of an attempt is kept. Each result that has stayed has its own.
func progressKey(ref siteapi.AttemptRef) string {
	if isStayUpload(ref.Epoch) {
		return fmt.Sprint(ref.Job, "/", ref.Epoch)
	}
	return ref.Job
}

// progressNews are the reports that a follower does not have yet.
type progressNews struct {
	Reports []attemptProgress
	Next    watch.Cursor
}

// NewProgress returns an empty Progress. active returns a job that has not ended, or nil.
func NewProgress(hub *watch.Hub, active func(job string) *state.ActiveJob) *Progress {
	return &Progress{hub: hub, active: active, changes: watch.NewChanges(), byJob: map[string]attemptProgress{}}
}

// Of returns the last report of a job's code or transfer. It is zero if there is none, or if no site has the job.
func (p *Progress) Of(j *state.Job) progress.Report {
	phase := uws.Phase(j.GetPhase())
	beforeStart := phase == uws.Queued && j.AttemptOpen
	if phase != uws.Executing && phase != uws.Suspended && !beforeStart {
		return progress.Report{}
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if known := p.byJob[j.Id]; known.Attempt.Epoch == j.Epoch && known.BeforeStart == beforeStart {
		return known.Report
	}
	return progress.Report{}
}

// OfStay returns how far a result is on its way, as an addition to a sentence. It may be empty.
func (p *Progress) OfStay(s state.Staying) string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if r := p.byJob[progressKey(siteapi.AttemptRef{Job: s.Job, Epoch: s.Upload})].Report; s.Wanted && r.Text != "" {
		return " (" + r.Text + ")"
	}
	return ""
}

// store keeps a report, and wakes those who follow its job.
func (p *Progress) store(news attemptProgress) {
	job := progressKey(news.Attempt)
	p.mu.Lock()
	p.prune()
	old := p.byJob[job]
	isNew := old.Attempt.Epoch < news.Attempt.Epoch ||
		old.Attempt == news.Attempt && (!old.Report.Equal(news.Report) || old.BeforeStart != news.BeforeStart)
	if isNew {
		p.byJob[job] = news
		p.changes.Mark(job)
	}
	p.mu.Unlock()

	if isNew {
		p.hub.Publish([]watch.Event{{Job: job, Owner: watch.Owner(news.Owner)}})
	}
}

// prune removes the reports of jobs that have ended. The caller holds mu.
func (p *Progress) prune() {
	if time.Since(p.pruned) < pruneEvery {
		return
	}
	p.pruned = time.Now()
	for job := range p.byJob {
		if p.active(job) == nil {
			delete(p.byJob, job)
			p.changes.Forget(job)
		}
	}
}

// Share connects the nodes. It must be called first. It returns a function that copies the reports of the leader while
// another node leads, until its context ends.
func (p *Progress) Share(r *replica.Replica) (follow func(context.Context)) {
	p.storeAtLeader = replica.AtLeader(r, "progress/store", func(_ context.Context, a attemptProgress) (struct{}, error) {
		p.store(a)
		return struct{}{}, nil
	})
	ask := replica.AtLeader(r, "progress/news", p.newsSince)

	return func(ctx context.Context) {
		var news progressNews
		r.WhileFollowing(ctx, func(ctx context.Context) (err error) {
			news, err = ask(ctx, news.Next)
			for _, report := range news.Reports {
				p.store(report)
			}
			return err
		})
	}
}

func (p *Progress) newsSince(ctx context.Context, after watch.Cursor) (progressNews, error) {
	jobs, next := p.changes.Since(ctx, after, progressAtOnce)
	news := progressNews{Next: next}
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, job := range jobs {
		if report, ok := p.byJob[job]; ok {
			news.Reports = append(news.Reports, report)
		}
	}
	return news, nil
}

// StoreProgress receives what the code of an attempt reports about its progress, or how far a transfer is.
func (s *Service) StoreProgress(ctx context.Context, a Attempt, r siteapi.ProgressRequest) (_ siteapi.Answer, err error) {
	var j *state.Job
	if isStayUpload(a.Epoch) {
		_, err = s.wantedStay(ctx, a)
	} else {
		j, _, err = s.openAttempt(ctx, a)
	}
	if err != nil {
		return siteapi.Answer{}, err
	}
	_, err = s.cfg.Progress.storeAtLeader(ctx, attemptProgress{
		Attempt: siteapi.AttemptRef{Job: strings.Clone(a.Job), Epoch: a.Epoch}, Owner: j.GetOwner(),
		Report: progress.Report(r).Clean(), BeforeStart: uws.Phase(j.GetPhase()) == uws.Queued,
	})
	return siteapi.Answer{Phase: j.GetPhase()}, err
}

// StayProgress is Progress.OfStay.
func (s *Service) StayProgress(stay state.Staying) string { return s.cfg.Progress.OfStay(stay) }
