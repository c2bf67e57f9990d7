package batch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/wake"
)

const (
	// avoidPrefix and the name of a node are a file among the tickets. Runners on that node take no more of them.
	avoidPrefix = "0,avoid,"
	// maxRedirects is how often the Tracker tries to change the nodes that a waiting job avoids.
	maxRedirects = 3
)

// Avoider is implemented by a System whose submits obey Spec.Avoid. If the job could run on no other node, a submit
// fails with ErrRejected.
type Avoider interface {
	// AvoidsNodes only marks the type.
	AvoidsNodes()
}

// Redirector is implemented by an Avoider that can change jobs in its queue.
type Redirector interface {
	// Redirect makes waiting jobs avoid the nodes of spec.Avoid instead of those of their submit. All have the resources
	// and the placement of spec. It may change the other members of their arrays. A job that has started is no error.
	Redirect(ctx context.Context, spec Spec, refs []Ref) error
}

var nodePattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// ValidNode reports whether s can be the name of one node. Such a name needs no quotes in any batch system.
func ValidNode(s string) bool { return nodePattern.MatchString(s) }

// Avoidance is a node that jobs are to avoid.
type Avoidance struct {
	Node      string
	Partition string // in which jobs have failed there
	Owner     string // whose jobs avoid it
	ForAll    bool   // those of all owners do
}

// avoiding is which nodes a waiting batch job avoids.
type avoiding struct {
	nodes    []string
	since    time.Time
	failures int  // of Redirect
	isExempt bool // it cannot do without the nodes
}

// Avoid sets the nodes that jobs avoid from now on, the most important first. It returns those that are avoided in
// their own partition.
func (t *Tracker) Avoid(all []Avoidance) (avoided []string) {
	if _, ok := t.system.(Avoider); !ok {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Equal(all, t.avoidances) {
		t.avoidances = all
		wake.Up(t.redirectWanted)
	}
	for _, a := range all {
		if slices.Contains(t.avoidedBy(Spec{Owner: a.Owner, Placement: Placement{Partition: a.Partition}}), a.Node) {
			avoided = append(avoided, a.Node)
		}
	}
	return avoided
}

// avoidedBy returns the nodes that a job avoids, by name. It keeps at least half of the nodes that are large enough
// for it, and as many as it needs. Which partitions have a node is not known, so each counts. The caller holds mu.
func (t *Tracker) avoidedBy(spec Spec) (nodes []string) {
	if len(t.avoidances) == 0 || spec.JobScript != nil {
		return nil
	}
	part := t.capacity.Partition(spec.Placement.Partition)
	fitting := part.fittingNodes(spec)
	most := min(fitting/2, fitting-spec.Resources.Nodes)
	for _, wantsOwn := range []bool{true, false} {
		for _, a := range t.avoidances {
			isOwn := t.capacity.Partition(a.Partition).Name == part.Name
			if isOwn == wantsOwn && (a.ForAll || a.Owner == spec.Owner) && len(nodes) < most && ValidNode(a.Node) &&
				!slices.Contains(nodes, a.Node) {
				nodes = append(nodes, a.Node)
			}
		}
	}
	slices.Sort(nodes)
	return nodes
}

// fittingNodes returns how many nodes are large enough for a job.
func (p Partition) fittingNodes(spec Spec) (n int) {
	if len(p.Kinds) == 0 {
		return p.Nodes
	}
	r := spec.Resources
	gpus := r.GPUs * r.NodeCores() / max(1, r.Cores)
	for _, k := range p.Kinds {
		if k.Cores >= r.NodeCores() && k.GPUs >= gpus && (k.MemoryBytes == 0 || k.MemoryBytes >= r.MemoryBytes) {
			n += k.Count
		}
	}
	return min(n, p.Nodes)
}

// submitAvoiding is System.Submit with the nodes to avoid. A job that is refused is submitted again without them.
// If isWanted returns false before a submit, the result is errUnwanted.
func (t *Tracker) submitAvoiding(ctx context.Context, spec Spec, isWanted func() bool) Result {
	var warning string
	ids, err := t.sendAvoiding(spec, isWanted, func(spec Spec) ([]string, error) {
		r := t.system.Submit(ctx, spec)
		warning = r.Warning
		return []string{r.ID}, r.Err
	})
	if err != nil {
		return Result{Err: err}
	}
	return Result{ID: ids[0], Warning: warning}
}

// submitArrayAvoiding is the same for ArraySubmitter.SubmitArray.
func (t *Tracker) submitArrayAvoiding(ctx context.Context, spec Spec, size int, isWanted func() bool) ([]string, error) {
	return t.sendAvoiding(spec, isWanted, func(spec Spec) ([]string, error) {
		return t.arraySystem.SubmitArray(ctx, spec, size)
	})
}

// sendAvoiding is the way of every submit to a batch system with a queue.
func (t *Tracker) sendAvoiding(spec Spec, isWanted func() bool, submit func(Spec) ([]string, error)) ([]string, error) {
	send := func(spec Spec) ([]string, error) {
		if !isWanted() {
			return nil, errUnwanted
		}
		defer t.doubtIDs((*Job).isNew) // after a crash that no query has noticed, this submit may get their ids
		return submit(spec)
	}

	avoiding := t.withAvoided(spec)
	ids, err := send(avoiding)
	isExempt := len(avoiding.Avoid) > 0 && errors.Is(err, ErrRejected)
	if isExempt {
		ids, err = send(spec)
	}
	t.noteAvoiding(avoiding.Avoid, isExempt, ids...)
	return ids, err
}

func (t *Tracker) withAvoided(spec Spec) Spec {
	t.mu.Lock()
	defer t.mu.Unlock()
	spec.Avoid = t.avoidedBy(spec)
	return spec
}

func (t *Tracker) noteAvoiding(nodes []string, isExempt bool, ids ...string) {
	if len(nodes) == 0 {
		return
	}
	if isExempt {
		nodes = nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		t.avoiding[id] = &avoiding{nodes: nodes, since: time.Now(), isExempt: isExempt}
	}
}

// redirection is equal waiting jobs that are to avoid other nodes than so far.
type redirection struct {
	spec Spec
	refs []Ref
}

// redirectWaiting keeps the jobs in the queue away from the avoided nodes, and lets them back.
func (t *Tracker) redirectWaiting(ctx context.Context) {
	system, canRedirect := t.system.(Redirector)
	for ctx.Err() == nil {
		for _, r := range t.redirections() {
			if canRedirect {
				t.noteRedirect(r, system.Redirect(ctx, r.spec, r.refs))
			}
		}
		t.awaitWork(ctx, t.redirectWanted, t.cfg.QueryGap)
	}
}

// redirections returns what is to be changed, and forgets the batch jobs that do not wait any more.
func (t *Tracker) redirections() map[string]*redirection {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.avoidances) == 0 && len(t.avoiding) == 0 {
		return nil
	}
	all, waits := map[string]*redirection{}, map[string]bool{}
	add := func(spec Spec, ref Ref, isStuck bool) {
		if t.avoiding[ref.ID] == nil {
			t.avoiding[ref.ID] = &avoiding{}
		}
		now := t.avoiding[ref.ID]
		waits[ref.ID], now.isExempt = true, now.isExempt || isStuck && len(now.nodes) > 0
		if !now.isExempt {
			spec.Avoid = t.avoidedBy(spec)
		}
		if slices.Equal(spec.Avoid, now.nodes) || now.failures >= maxRedirects {
			return
		}
		spec.WallTime = max(spec.WallTime, t.capacity.wallTime(spec))
		key := fmt.Sprint(spec.kind(), spec.WallTime, spec.Avoid)
		if all[key] == nil {
			all[key] = &redirection{spec: spec}
		}
		all[key].refs = append(all[key].refs, ref)
	}

	for _, j := range t.jobs {
		e := &j.evidence
		if j.ref.ID != "" && e.started == nil && !j.verdict.Record.Ended && (e.status.State == "" || e.status.State.waits()) {
			add(j.spec, j.ref, e.status.State == Stuck)
		}
	}
	for _, p := range t.packs {
		for id, r := range p.runners {
			if p.plan != nil && r.waits() {
				add(p.plan.runner, Ref{ID: id, Name: p.name}, false)
			}
		}
	}
	maps.DeleteFunc(t.avoiding, func(id string, a *avoiding) bool {
		isSettled := !waits[id] || len(t.avoidances) == 0 && len(a.nodes) == 0
		return isSettled && time.Since(a.since) > time.Minute // its job may not have the id yet
	})
	return all
}

func (t *Tracker) noteRedirect(r *redirection, err error) {
	if err != nil {
		t.cfg.Logger.Warn("cannot update the list of excluded nodes for waiting jobs", "jobs", len(r.refs), "error", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, ref := range r.refs {
		switch a := t.avoiding[ref.ID]; {
		case a == nil:
		case err != nil:
			a.failures++
		default:
			a.nodes, a.failures = r.spec.Avoid, 0
		}
	}
}

// markAvoided shows the runners of a pack which nodes they avoid.
func (t *Tracker) markAvoided(p *pack) {
	t.mu.Lock()
	isDue := p.plan != nil
	var nodes []string
	if isDue {
		nodes = t.avoidedBy(p.plan.runner)
		isDue = !p.isMarked || !slices.Equal(nodes, p.avoids)
	}
	t.mu.Unlock()
	if !isDue || t.writeAvoided(familyOf(p.name), nodes) != nil { // the next look tries again
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p.avoids, p.isMarked = nodes, true
}

// unmarkAvoided removes the files of markAvoided for a pack that is gone. Other packs of its family write them again.
func (t *Tracker) unmarkAvoided(gone *pack) {
	_ = t.writeAvoided(familyOf(gone.name), nil) // or the next pack of the family does it
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.packs {
		p.isMarked = p.isMarked && familyOf(p.name) != familyOf(gone.name)
	}
}

func (t *Tracker) writeAvoided(family string, nodes []string) error {
	names, err := t.listInPacks(family)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, name := range names {
		if node, isMark := strings.CutPrefix(name, avoidPrefix); isMark && !slices.Contains(nodes, node) {
			err = errors.Join(err, t.removeInPacks(filepath.Join(family, name)))
		}
	}
	for _, node := range nodes {
		err = errors.Join(err, t.createInPacks(filepath.Join(family, avoidPrefix+node)))
	}
	return err
}
