package batch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/shared/failpoint"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// Partition returns the partition with a name. An empty name selects the first one. If there is none, its field
// Unavailable says so. The name can also be a list, separated by commas: the batch system then selects a partition for
// each job, so the result has what a job can use in all of them.
func (c Capacity) Partition(name string) Partition {
	if len(c.Partitions) == 0 {
		return Partition{Name: name, Unavailable: "the batch system has not responded yet"}
	}
	if name == "" {
		return c.Partitions[0]
	}

	var common Partition
	for i, one := range strings.Split(name, ",") {
		found := slices.IndexFunc(c.Partitions, func(p Partition) bool { return p.Name == one })
		switch {
		case found < 0:
			return Partition{Name: name, Unavailable: fmt.Sprintf("the batch system has no partition %q", one)}
		case i == 0:
			common = c.Partitions[found]
		default:
			common = common.and(c.Partitions[found])
		}
	}
	common.Name = name
	return common
}

// and returns what a job can use in both of two partitions. If one of them starts no jobs, that is the other one.
func (p Partition) and(q Partition) Partition {
	switch {
	case p.Unavailable != "":
		return q
	case q.Unavailable != "":
		return p
	}
	p.Nodes, p.Cores, p.MemoryBytes = min(p.Nodes, q.Nodes), min(p.Cores, q.Cores), min(p.MemoryBytes, q.MemoryBytes)
	p.NodeCores, p.NodeMemory, p.GPUs = min(p.NodeCores, q.NodeCores), min(p.NodeMemory, q.NodeMemory), min(p.GPUs, q.GPUs)
	p.NodeGPUs, p.WholeNodes = min(p.NodeGPUs, q.NodeGPUs), p.WholeNodes && q.WholeNodes
	p.LongestWall, p.Kinds = siteapi.Lower(p.LongestWall, q.LongestWall), commonKinds(p.Kinds, q.Kinds)
	a, b := p.Limits, q.Limits
	p.Limits = siteapi.JobLimits{
		MinNodes:        max(a.MinNodes, b.MinNodes),
		Nodes:           siteapi.Lower(a.Nodes, b.Nodes),
		Cores:           siteapi.Lower(a.Cores, b.Cores),
		GPUs:            siteapi.Lower(a.GPUs, b.GPUs),
		MemoryBytes:     siteapi.Lower(a.MemoryBytes, b.MemoryBytes),
		CoreMemoryBytes: siteapi.Lower(a.CoreMemoryBytes, b.CoreMemoryBytes),
	}
	return p
}

// commonKinds returns the sizes of jobs that fit a node of each of two lists.
func commonKinds(these, those []siteapi.NodeKind) (all []siteapi.NodeKind) {
	for _, a := range these {
		for _, b := range those {
			all = append(all, siteapi.NodeKind{
				Count: min(a.Count, b.Count), Cores: min(a.Cores, b.Cores), GPUs: min(a.GPUs, b.GPUs),
				MemoryBytes: siteapi.Lower(a.MemoryBytes, b.MemoryBytes),
			})
		}
	}
	return all
}

// Capacity returns what the batch system has for jobs. Before its first answer, there are no partitions.
func (t *Tracker) Capacity() Capacity {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.capacity
}

// Problem returns why the batch system takes no jobs with a placement at the moment. It is empty if it does.
func (t *Tracker) Problem(p Placement) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.capacityProblem != "" {
		return t.capacityProblem
	}
	return cmp.Or(t.starts.problem(), t.busyReason(p.Key()), t.capacity.Partition(p.Partition).Unavailable)
}

// busyReason returns why the batch system takes no jobs with a placement. An old answer counts only while a job waits
// for the next try: without one, the site would offer nothing, get no job, and never try again. The caller holds mu.
func (t *Tracker) busyReason(placement string) string {
	busy := t.busy[placement]
	waits := slices.ContainsFunc(t.submits, func(s *submission) bool { return s.job.spec.Placement.Key() == placement })
	if !waits && time.Now().After(busy.until) {
		return ""
	}
	return busy.reason
}

// CountNode adds a node to Kinds, which stay sorted by size.
func (p *Partition) CountNode(cores, gpus int, memoryBytes int64) {
	kind := siteapi.NodeKind{Cores: cores, GPUs: gpus, MemoryBytes: memoryBytes}
	i, found := slices.BinarySearchFunc(p.Kinds, kind, func(a, b siteapi.NodeKind) int {
		return cmp.Or(cmp.Compare(a.Cores, b.Cores), cmp.Compare(a.GPUs, b.GPUs), cmp.Compare(a.MemoryBytes, b.MemoryBytes))
	})
	if !found {
		p.Kinds = slices.Insert(p.Kinds, i, kind)
	}
	p.Kinds[i].Count++
}

// AddNode adds a node that is in operation to the sums, to the largest sizes and to Kinds.
func (p *Partition) AddNode(node siteapi.NodeKind) {
	p.Nodes++
	p.Cores, p.NodeCores = p.Cores+node.Cores, max(p.NodeCores, node.Cores)
	p.GPUs, p.NodeGPUs = p.GPUs+node.GPUs, max(p.NodeGPUs, node.GPUs)
	p.MemoryBytes, p.NodeMemory = p.MemoryBytes+node.MemoryBytes, max(p.NodeMemory, node.MemoryBytes)
	p.CountNode(node.Cores, node.GPUs, node.MemoryBytes)
}

var (
	capacityGap = failpoint.Shorten(time.Minute)      // between two queries of what the batch system has
	failedGap   = failpoint.Shorten(10 * time.Second) // the same after a failure; until an answer, the site gets no jobs
)

// The same while the agent rests. A query takes up to five commands in Slurm, but fails at the first one.
const (
	restingCapacityGap = time.Hour
	restingFailedGap   = 5 * time.Minute
)

// watchCapacity asks the batch system from time to time what it has.
func (t *Tracker) watchCapacity(ctx context.Context) {
	var pace pacer
	for ctx.Err() == nil {
		begun := time.Now()
		err := t.QueryCapacity(ctx)
		t.endPostponement()
		t.cfg.Rest.Stir() // the next poll reports the answer

		gap, restingGap := capacityGap, restingCapacityGap
		if err != nil {
			gap, restingGap = failedGap, restingFailedGap
		}
		pace.gap = t.allowedGap(gap)
		pace.done(begun, err)

		if retry.Sleep(ctx, time.Until(pace.next)) == nil && t.cfg.Rest.IsResting() {
			t.beginPostponement()
			t.cfg.Rest.AwaitEnd(ctx, restingGap-pace.gap)
		}
	}
}

func (t *Tracker) beginPostponement() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renewed = make(chan struct{})
}

func (t *Tracker) endPostponement() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.renewed != nil {
		close(t.renewed)
		t.renewed = nil
	}
}

// LearnCapacity asks the batch system what it has, unless it has answered before. After a rest, it waits for a new
// answer, so that no job is judged by an old one. Problem reports a failure.
func (t *Tracker) LearnCapacity(ctx context.Context) {
	t.mu.Lock()
	renewed := t.renewed
	isKnown := len(t.capacity.Partitions) > 0
	mayAsk := time.Since(t.capacityAsked) >= t.allowedGap(0)
	t.mu.Unlock()

	if renewed != nil {
		_ = wake.Await(ctx, renewed) // the caller's next step ends with ctx, too
	} else if !isKnown && mayAsk {
		_ = t.QueryCapacity(ctx)
	}
}

// QueryCapacity asks the batch system now what it has, for Capacity and Problem.
func (t *Tracker) QueryCapacity(ctx context.Context) error {
	capacity, err := t.system.Capacity(ctx)
	t.mu.Lock()
	queueProblem := t.queueProblem
	t.mu.Unlock()
	if queueProblem != "" && !t.hasWork() { // nothing else would notice that the queue can be read again
		_, _ = t.listQueue(ctx) // it notes the result
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.capacityAsked = time.Now()
	if err != nil {
		if ctx.Err() == nil {
			t.capacityProblem = cmp.Or(unreadable(err), "the batch system does not respond")
		}
		return err
	}
	t.capacity, t.capacityProblem = capacity, t.queueProblem
	return nil
}

// listQueue is System.Queue. While its answers cannot be read, the site gets no jobs, and its status says why.
func (t *Tracker) listQueue(ctx context.Context) ([]Status, error) {
	list, err := t.system.Queue(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if problem := unreadable(err); err == nil || problem != "" {
		t.queueProblem, t.capacityProblem = problem, cmp.Or(problem, t.capacityProblem)
	}
	return list, err
}
