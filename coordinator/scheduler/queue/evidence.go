package queue

import (
	"cmp"
	"time"

	"consort/shared/siteapi"
)

const (
	// proofLife is how long the start or the end of a job shows that a site's idle nodes can be used.
	proofLife = 5 * time.Minute
	// fullSiteWait is the shortest wait that is expected of a site without idle nodes. A shorter one was mostly luck.
	fullSiteWait = 10 * time.Minute
)

// experience is what the runs at a site have shown.
type experience struct {
	cores, running, mostRunning int // cores of all runs, of the started ones, and of those at any time

	// Starts and ends of jobs prove that the site's room can be used.
	proofs    int // without a break of proofLife
	lastProof time.Time
	proven    siteapi.JobSize // of the last such job
}

func (x *experience) addProofs(n int, at time.Time) {
	if at.Sub(x.lastProof) > proofLife {
		x.proofs = 0
		x.proven = siteapi.JobSize{}
	}
	x.proofs += n
	x.lastProof = at
}

func (s *site) noteStart(r *run, at time.Time) {
	s.running += r.room.Cores
	s.mostRunning = max(s.mostRunning, s.running)
	s.report.starts++ // so that the next report does not count it again
	s.doubt = doubt{}
	s.addProofs(1, at)
	s.proven = r.size()
}

// target is a site at which some jobs could start earlier, with the evidence for that. Either the site is free, or it
// is busy and has started such a job after a wait.
type target struct {
	site *site

	freeSince time.Time // zero: the site is busy
	proofs    int       // recent starts and ends there, if one was of such a job

	wait      time.Duration // at a busy site
	lastStart time.Time
}

// compareTargets puts the sites with the best evidence first.
func compareTargets(a, b target) int {
	return cmp.Or(
		cmp.Compare(a.wait, b.wait),
		cmp.Compare(b.proofs, a.proofs),
		a.freeSince.Compare(b.freeSince),
		cmp.Compare(a.site.Name, b.site.Name),
	)
}

// asTarget returns the evidence that the site would start a job. It is false if there is none.
func (s *site) asTarget(j *Job, k *kind, now time.Time) (target, bool) {
	b := s.batchQueue(k)
	size := j.size()
	isDoubted := s.doubt.appliesTo(size)
	if b == nil || isDoubted && now.Before(s.doubt.until) || !s.hasOffered(j) {
		return target{}, false
	}

	t := target{site: s}
	start := latestStart(b, size)
	if start != nil {
		t.lastStart = s.report.at.Add(-time.Duration(start.AgeSeconds) * time.Second)
	}

	if s.claimFor(j, k) >= startsSoon {
		isLargeEnough := s.proven.Covers(size) || now.Sub(t.lastStart) <= proofLife
		if isLargeEnough && !isDoubted && now.Sub(s.lastProof) <= proofLife {
			t.proofs = s.proofs
		}
		t.freeSince = now
		return t, true
	}

	// A start on idle nodes says nothing about the wait now that the site is busy.
	if isDoubted || start == nil || time.Duration(start.WaitSeconds)*time.Second <= siteapi.Soon {
		return target{}, false
	}
	t.wait = time.Duration(max(start.WaitSeconds, b.UsualWaitSeconds, b.LongestWaitSeconds)) * time.Second
	if j.Needs.Demand().CountIn(b.Idle) == 0 {
		t.wait = max(t.wait, fullSiteWait)
	}
	return t, s.hasRunAsMany(j)
}

// latestStart returns the last start of a job that had at least some size, or nil.
func latestStart(b *siteapi.BatchQueue, size siteapi.JobSize) *siteapi.JobStart {
	for i := range b.Starts {
		if b.Starts[i].Size.Covers(size) {
			return &b.Starts[i]
		}
	}
	return nil
}

// hasRunAsMany reports whether the site has once run as many cores as it would have with one more job. If not, the job
// might only wait behind the site's other jobs.
func (s *site) hasRunAsMany(j *Job) bool {
	ahead := s.cores + s.promisedFor(j.Owner).Cores
	return ahead == 0 || ahead+j.Needs.Capacity().Cores <= s.mostRunning
}
