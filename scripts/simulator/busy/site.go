package busy

import (
	"slices"
	"time"

	"consort/agent/batch/outlook"
	"consort/shared/siteapi"
)

// site is a cluster with its other users and its agent.
type site struct {
	cluster
	name    string
	others  load
	outlook outlook.Queue
	jobs    []*job

	changed time.Time // one of its jobs
	polled  time.Time
}

// newSites returns ordinary clusters of different sizes, and three whose idle cores are misleading.
func newSites() []*site {
	return []*site{
		{name: "large", cluster: cluster{cores: 512}},
		{name: "medium", cluster: cluster{cores: 256}},
		{name: "small", cluster: cluster{cores: 64}},
		{name: "reserved", cluster: cluster{cores: 128, reserved: 64}},
		{name: "slow", cluster: cluster{cores: 128, delay: 10 * time.Minute}},
		{name: "limited", cluster: cluster{cores: 256, accountLimit: 32}},
	}
}

func (s *site) total() siteapi.Capacity {
	return siteapi.Capacity{Slots: s.cores + s.reserved, Cores: s.cores + s.reserved}
}

// submit gives a job to the batch system.
func (s *site) submit(j *job, now time.Time) {
	j.batchJob = &batchJob{work: j.work, ours: j, submitted: now}
	s.enqueue(j.batchJob)
	s.changed = now
	s.jobs = append(s.jobs, j)
}

// giveBack takes a waiting job out of the batch system.
func (s *site) giveBack(j *job, now time.Time) {
	s.changed = now
	j.batchJob.isShadow = true
	s.jobs = slices.DeleteFunc(s.jobs, func(other *job) bool { return other == j })
}

// isDue reports whether the agent polls. It does so less often while nothing happens to its jobs.
func (s *site) isDue(now time.Time) bool {
	return now.Sub(s.changed) <= 2*step || now.Sub(s.polled) >= siteapi.MaxPollWait
}

// poll returns what the agent reports. It then forgets the jobs that have ended.
func (s *site) poll(now time.Time) *siteapi.PollRequest {
	s.polled = now
	observed := make([]outlook.Job, 0, len(s.jobs))
	for _, j := range s.jobs {
		observed = append(observed, outlook.Job{
			ID: j.ref(), Code: j.submission, Demand: j.Needs.Demand(), RunLimit: j.Needs.RunLimit,
			Ready: j.batchJob.submitted, Started: j.batchJob.started, Ended: j.ended,
		})
	}
	report := s.outlook.Report(now, outlook.Nodes{Idle: s.idle(), Asked: now}, observed)
	report.Cores = s.total().Cores
	s.jobs = slices.DeleteFunc(s.jobs, func(j *job) bool { return !j.ended.IsZero() })

	p := &siteapi.PollRequest{Free: s.total(), Queues: []siteapi.BatchQueue{report.BatchQueue}}
	for _, j := range s.jobs {
		p.Free = p.Free.Minus(j.Needs.Capacity())
		if isNext, waits := report.Next[j.ref()]; waits {
			p.Attempts = append(p.Attempts, siteapi.AttemptInfo{
				Job: j.ID, Epoch: j.ref().Epoch, Recallable: true, IsNext: isNext,
				WaitSeconds: outlook.WaitSeconds(now.Sub(j.batchJob.submitted)),
			})
		}
	}
	return p
}
