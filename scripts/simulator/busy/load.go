package busy

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	// Other people submit these multiples of what a cluster can run, in turn.
	rushLoad, calmLoad = 1.25, 0.35
	meanPhase          = 12 * time.Hour
	// ourLoad is what the users of Consort submit, as a part of what all clusters can run.
	ourLoad = 0.1

	shortest, longest = 5 * time.Minute, 8 * time.Hour // run limits
	sweepShare        = 0.1                            // of the submissions to Consort
	maxRows           = 100
)

// work is the size of a job.
type work struct {
	cores        int
	limit, takes time.Duration
}

// load invents jobs. Its choices do not depend on what happens to them, so all runs with one seed get the same jobs.
type load struct {
	rand   *rand.Rand
	credit float64 // core-seconds that are due; negative after a submission

	isRush    bool
	phaseEnds time.Time
}

// newWork returns a job of 1 to 32 cores. Each size is half as frequent as the next smaller one.
func (l *load) newWork() work {
	w := work{cores: 1}
	for w.cores < nodeCores && l.rand.IntN(2) == 0 {
		w.cores *= 2
	}
	limit := float64(shortest) * math.Pow(float64(longest/shortest), l.rand.Float64())
	w.limit = time.Duration(limit).Round(shortest)
	return w
}

// spend gives a job its run time, and takes that from the credit.
func (l *load) spend(w work) work {
	w.takes = time.Duration(float64(w.limit) * (0.2 + 0.7*l.rand.Float64()))
	l.credit -= float64(w.cores) * w.takes.Seconds()
	return w
}

// ofOthers returns what other people submit to a cluster in one step.
func (l *load) ofOthers(cores int, now time.Time) (jobs []work) {
	if now.After(l.phaseEnds) {
		l.isRush = !l.isRush
		l.phaseEnds = now.Add(time.Duration((0.2 + 1.6*l.rand.Float64()) * float64(meanPhase)))
	}
	rate := calmLoad
	if l.isRush {
		rate = rushLoad
	}

	l.credit += rate * float64(cores) * step.Seconds()
	for l.credit > 0 {
		jobs = append(jobs, l.spend(l.newWork()))
	}
	return jobs
}

// ofUser returns what a user of Consort submits in one step: nothing, a job, or the rows of a sweep.
func (l *load) ofUser(cores int) (jobs []work) {
	l.credit += ourLoad * float64(cores) * step.Seconds()
	if l.credit <= 0 {
		return nil
	}

	rows := 1
	if l.rand.Float64() < sweepShare {
		rows += l.rand.IntN(maxRows)
	}
	w := l.newWork()
	for range rows {
		jobs = append(jobs, l.spend(w))
	}
	return jobs
}
