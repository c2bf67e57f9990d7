package siteapi

import (
	"slices"
	"time"
)

// Soon is the longest wait in a batch queue that still counts as a prompt start.
const Soon = 20 * time.Second

// MaxBatchQueues is how many batch queues a site reports. Each list in a BatchQueue has at most MaxKinds elements.
const MaxBatchQueues = 32

// BatchQueue is what an agent observes in one part of its batch system: a partition, with the account and the options
// that the site's policy chooses. PollRequest.Free only says how many jobs Consort may submit. This report says whether
// they would start.
type BatchQueue struct {
	Partition string `json:"partition,omitempty"` // for people
	Cores     int    `json:"cores"`               // of the partition, busy or not

	// Idle is what nobody uses on the nodes, without what the site's waiting attempts are about to take. A node without
	// a free core or without free memory is left out.
	Idle []NodeKind `json:"idle,omitempty"`
	// WholeNodes is set if each job takes its idle nodes for itself, however small it is.
	WholeNodes bool `json:"wholeNodes,omitempty"`
	// IsIdleUnknown is set if the batch system does not say what is idle.
	IsIdleUnknown bool `json:"idleUnknown,omitempty"`
	// IsResting is set with IsIdleUnknown if the agent does not ask; see PollResponse.OwnerWaits.
	IsResting bool `json:"resting,omitempty"`
	// Blocked are sizes of jobs that did not start although nodes were idle, for example because of a reservation or a
	// limit of the account. Idle is of no use to a job that is at least as large as one of them.
	Blocked []JobSize `json:"blocked,omitempty"`
	// Turnover is the room that the site's own jobs pass on to further jobs within the time Soon, without what the
	// site's waiting attempts will take.
	Turnover []NodeKind `json:"turnover,omitempty"`

	// Starts has the latest start of each size of job, the newest first.
	Starts []JobStart `json:"starts,omitempty"`
	// StartCount grows with each start of a job. It begins at 0 when the agent starts.
	StartCount uint64 `json:"startCount,omitempty"`
	// UsualWaitSeconds is the median wait of the jobs that started last. It has no meaning without Starts.
	UsualWaitSeconds int64 `json:"usualWaitSeconds,omitempty"`

	Waiting            int   `json:"waiting,omitempty"`            // attempts that wait for their start
	LongestWaitSeconds int64 `json:"longestWaitSeconds,omitempty"` // among them, so far
}

// JobSize is what decides how soon a batch system starts a job.
type JobSize struct {
	Cores       int   `json:"cores"`                 // on all nodes together
	GPUs        int   `json:"gpus,omitempty"`        // on all nodes together
	MemoryBytes int64 `json:"memoryBytes,omitempty"` // on all nodes together
	Seconds     int64 `json:"seconds,omitempty"`     // the run limit; 0: none
}

// JobStart is the start of a job in a batch queue.
type JobStart struct {
	Size        JobSize `json:"size"`
	WaitSeconds int64   `json:"waitSeconds"` // in the batch queue
	AgeSeconds  int64   `json:"ageSeconds"`  // since the start
}

// Size returns the size of a job with this demand and a run limit in seconds.
func (d Demand) Size(runLimit int64) JobSize {
	return JobSize{Cores: d.Total.Cores, GPUs: d.Total.GPUs, MemoryBytes: d.Total.MemoryBytes, Seconds: runLimit}
}

// Covers reports whether s is at least as large as another size in every respect.
func (s JobSize) Covers(other JobSize) bool {
	isAsLong := Lower(s.Seconds, other.Seconds) == other.Seconds
	return isAsLong && s.Cores >= other.Cores && s.GPUs >= other.GPUs && s.MemoryBytes >= other.MemoryBytes
}

// IsBlocked reports whether a job of this size would wait although nodes are idle.
func (q *BatchQueue) IsBlocked(size JobSize) bool {
	return slices.ContainsFunc(q.Blocked, size.Covers)
}

// Places returns how many jobs with a demand and a run limit would start now, and how many more within the time Soon.
func (q *BatchQueue) Places(d Demand, runLimit int64) (now, soon int) {
	if !q.IsBlocked(d.Size(runLimit)) {
		now = d.countIn(q.Idle, q.WholeNodes)
	}
	return now, d.CountIn(q.Turnover)
}

// CountIn returns how many jobs with this demand fit on some nodes at the same time.
func (d Demand) CountIn(nodes []NodeKind) int { return d.countIn(nodes, false) }

func (d Demand) countIn(nodes []NodeKind, takesWholeNodes bool) int {
	parts := 0
	for _, k := range nodes {
		each := k.Cores / max(1, d.NodeCores)
		if d.NodeGPUs > 0 {
			each = min(each, k.GPUs/d.NodeGPUs)
		}
		if d.NodeMemory > 0 && k.MemoryBytes > 0 {
			each = min(each, int(k.MemoryBytes/d.NodeMemory))
		}
		if takesWholeNodes || d.Nodes > 1 { // the parts of one job need different nodes
			each = min(each, 1)
		}
		parts += each * k.Count
	}
	return max(0, parts/max(1, d.Nodes))
}

// LimitQueues cuts the reports about batch queues to the sizes and times that the protocol allows.
func (r *PollRequest) LimitQueues() {
	r.Queues = slices.Clone(atMost(r.Queues, MaxBatchQueues))
	for i := range r.Queues {
		q := &r.Queues[i]
		q.Idle = atMost(q.Idle, MaxKinds)
		q.Blocked = atMost(q.Blocked, MaxKinds)
		q.Turnover = atMost(q.Turnover, MaxKinds)
		q.Starts = slices.Clone(atMost(q.Starts, MaxKinds))

		limitSeconds(&q.UsualWaitSeconds, &q.LongestWaitSeconds)
		for k := range q.Starts {
			limitSeconds(&q.Starts[k].WaitSeconds, &q.Starts[k].AgeSeconds)
		}
	}
}

func limitSeconds(values ...*int64) {
	const year = 366 * 24 * 3600
	for _, seconds := range values {
		*seconds = min(max(0, *seconds), year)
	}
}

func atMost[T any](list []T, limit int) []T { return list[:min(len(list), limit)] }
