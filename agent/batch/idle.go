package batch

import (
	"context"
	"strings"
	"time"

	"consort/agent/batch/outlook"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// minIdleGap is the usual time between two queries of the idle nodes. A long QueryGap makes it longer.
const minIdleGap = 15 * time.Second

// idleCostFactor is costFactor for these queries, which continue while a shared site has no jobs.
const idleCostFactor = 20

// Idle has what is free on each node, by the name of the partition. Nothing is known about a missing partition.
type Idle map[string][]siteapi.NodeKind

// IdleReader is implemented by a System that can say what is free on its nodes.
type IdleReader interface {
	// Idle returns what a new job could get now, by one query. It leaves out nodes that are down, drained or reserved.
	// It is only called after Capacity has succeeded.
	Idle(ctx context.Context) (Idle, error)
}

// idleState is the last answer about the idle nodes. The tracker's mu guards it.
type idleState struct {
	nodes    Idle
	asked    time.Time
	isUrgent bool // see RefreshIdle
}

func (t *Tracker) idleGap() time.Duration { return max(minIdleGap, t.cfg.QueryGap*3/2) }

// Idle returns the last answer about the idle nodes of a placement. The Tracker asks only while Idle is being called.
// While the agent rests, the nodes are unknown.
func (t *Tracker) Idle(where Placement) outlook.Nodes {
	if reader, ok := t.system.(IdleReader); ok && t.direct {
		_ = t.queryIdle(context.Background(), reader) // after an error, the idle nodes are unknown
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cfg.Rest.IsResting() {
		t.idle = idleState{}
	} else {
		wake.Up(t.idleWanted)
	}

	whole := t.capacity.Partition(where.Partition)
	needsWholeNodes := t.givesWholeNodes(whole, where)
	nodes := outlook.Nodes{AreWhole: needsWholeNodes && !t.cfg.Pack}

	// The partitions of a list often share their nodes, so only the one with the most room counts.
	var oneCore siteapi.Demand
	for name := range strings.SplitSeq(whole.Name, ",") {
		part := t.capacity.Partition(name)
		idle, isKnown := t.idle.nodes[name]
		if isKnown {
			nodes.Asked = t.idle.asked
		}
		if needsWholeNodes {
			idle = part.wholeNodesAmong(idle)
		}
		if part.Unavailable == "" && oneCore.CountIn(idle) > oneCore.CountIn(nodes.Idle) {
			nodes.Idle = idle
		}
	}
	return nodes
}

// wholeNodesAmong returns the idle parts that are as large as a node of the partition.
func (p Partition) wholeNodesAmong(idle []siteapi.NodeKind) (whole []siteapi.NodeKind) {
	sizes := map[int]bool{p.NodeCores: true}
	for _, k := range p.Kinds {
		sizes[k.Cores] = true
	}
	for _, k := range idle {
		if sizes[k.Cores] {
			whole = append(whole, k)
		}
	}
	return whole
}

// RefreshIdle lets the next query of the idle nodes follow after a third of the usual time.
func (t *Tracker) RefreshIdle() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.idle.isUrgent = true
	wake.Up(t.idleWanted)
}

// watchIdle asks the batch system for its idle nodes.
func (t *Tracker) watchIdle(ctx context.Context) {
	reader, ok := t.system.(IdleReader)
	if !ok {
		return
	}

	var pace pacer
	hasFailed := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.idleWanted:
		}
		if t.cfg.Rest.IsResting() || !pace.isDue() || !t.isIdleOutdated() {
			continue
		}

		begun := time.Now()
		err := t.queryIdle(ctx, reader)
		pace.gap = max(t.allowedGap(t.idleGap()/3), idleCostFactor*pace.cost.usual)
		pace.done(begun, err)
		if err != nil && !hasFailed && ctx.Err() == nil {
			t.cfg.Logger.Warn("the batch system does not report which nodes are idle; trying again", "error", err)
		}
		hasFailed = err != nil
	}
}

func (t *Tracker) isIdleOutdated() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.capacity.Partitions) > 0 && (t.idle.isUrgent || time.Since(t.idle.asked) >= t.idleGap())
}

func (t *Tracker) queryIdle(ctx context.Context, reader IdleReader) error {
	begun := time.Now()
	idle, err := reader.Idle(ctx)
	for name, nodes := range idle {
		idle[name] = outlook.Merge(nodes)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.idle = idleState{nodes: idle, asked: begun}
	return err
}
