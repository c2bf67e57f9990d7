package cli

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"
)

// parallelJobs is how many jobs or rows are fetched at once. The client keeps that many connections open.
const parallelJobs = 16

// inTurn runs a report after those of all earlier jobs, and never two at once. It does not wait for those jobs.
type inTurn func(report func())

// fetchInParallel calls fetch for n jobs. As in a loop, an error stops only the later jobs, and the error of the
// earliest job is returned. Later jobs that have begun still report, because they may have written files.
func fetchInParallel(ctx context.Context, n int, fetch func(ctx context.Context, i int, report inTurn) error) error {
	p := &parallelFetch{jobs: make([]jobFetch, n), failed: n}
	var work errgroup.Group
	work.SetLimit(parallelJobs)
	for i := range n {
		work.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()

			var err error
			if p.begin(i, cancel) {
				err = fetch(ctx, i, func(report func()) { p.report(i, report) })
			}
			p.end(i, err)
			return nil
		})
	}
	_ = work.Wait() // p has the error
	return p.err
}

type parallelFetch struct {
	mu     sync.Mutex
	jobs   []jobFetch
	turn   int // the first job that has not ended
	failed int // the job of err, or len(jobs)
	err    error
}

type jobFetch struct {
	cancel   func()
	reports  []func() // that wait for their turn
	hasEnded bool
}

// begin reports whether a job is still wanted.
func (p *parallelFetch) begin(i int, cancel func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jobs[i].cancel = cancel
	return i < p.failed
}

func (p *parallelFetch) report(i int, report func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jobs[i].reports = append(p.jobs[i].reports, report)
	p.runDueReports()
}

func (p *parallelFetch) end(i int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil && i < p.failed {
		p.failed = i
		p.err = err
		for _, later := range p.jobs[i+1:] {
			if later.cancel != nil {
				later.cancel()
			}
		}
	}

	p.jobs[i].hasEnded = true
	p.runDueReports()
}

func (p *parallelFetch) runDueReports() {
	for ; p.turn < len(p.jobs); p.turn++ {
		job := &p.jobs[p.turn]
		for _, report := range job.reports {
			report()
		}
		job.reports = nil
		if !job.hasEnded {
			return
		}
	}
}
