package picture

import (
	"cmp"
	"fmt"
	"slices"

	"consort/shared/prov"
)

// grouping merges nodes for which groupOf returns the same node. It ignores nodes for which groupOf returns nil.
type grouping struct {
	noun    string // for the label of the group: "5 parameters"
	groupOf func(*node) *node
}

// byOwner groups nodes of some categories by their owner.
func byOwner(categories ...category) func(*node) *node {
	return func(n *node) *node {
		if slices.Contains(categories, n.category) {
			return n.owner
		}
		return nil
	}
}

// byOutermostOwner groups nodes of some categories by their outermost owner.
func byOutermostOwner(categories ...category) func(*node) *node {
	return func(n *node) *node {
		if slices.Contains(categories, n.category) {
			return n.outermostOwner()
		}
		return nil
	}
}

// groupings are applied in this order until the diagram is small enough. The least informative nodes are merged
// first.
var groupings = []grouping{
	{"contents", byOutermostOwner(categoryContent)},
	{"descriptions", byOutermostOwner(categoryParameterDescription, categoryUsageDescription, categoryGenerationDescription,
		categoryConfigDescription, categoryEntityDescription)},
	{"programs", byOwner(categorySoftware)},
	{"transfers", byOutermostOwner(categoryTransfer)},
	{"copies", byOutermostOwner(categoryReplica)},
	{"parameters", byOwner(categoryParameter)},
	{"configuration files", byOwner(categoryConfig)},
	{"members", byOwner(categoryMember)},
	{"logs", byOwner(categoryLog)},
	{"attempts", byOwner(categoryAttempt)},
	{"results", func(n *node) *node {
		if n.isGenerated {
			return n.owner
		}
		return nil
	}},
	{"inputs", func(n *node) *node {
		isInput := n.category == categoryDataset && n.kind == prov.Entity && !n.isGenerated
		if isInput && n.owner != nil && n.owner.kind == prov.Activity {
			return n.owner
		}
		return nil
	}},
	{ofOneJob, func(n *node) *node {
		if r := n.outermostOwner(); r.kind == prov.Activity {
			return r
		}
		return nil
	}},
	{noun: alike},
	{"agents", func(n *node) *node {
		if n.kind == prov.Agent {
			return noOwner
		}
		return nil
	}},
	{noun: alike},
	{"entities of other origin", func(n *node) *node {
		if n.kind == prov.Entity && n.owner == nil {
			return noOwner
		}
		return nil
	}},
}

// The nouns of two special groupings: a job with all its parts, and similar nodes (mergeAlike).
const (
	ofOneJob = "parts"
	alike    = "alike"
)

// noOwner is returned by groupOf for nodes that are merged although they have no owner.
var noOwner = &node{}

// collapse merges groups of nodes until there are at most maxNodes, or no more groups.
func (d *diagram) collapse(maxNodes int) {
	defer d.moveEdgesToGroups()
	for i := range groupings {
		if len(d.nodes) <= maxNodes {
			return
		}
		if grouping := &groupings[i]; grouping.noun == alike {
			d.mergeAlike()
		} else {
			d.groupNodes(grouping)
		}
	}
}

// mergeAlike merges nodes that have the same name, and the same edges to the same nodes, such as the jobs of a
// survey.
func (d *diagram) mergeAlike() {
	d.moveEdgesToGroups()

	edges := map[*node][]string{}
	for i, n := range d.nodes {
		n.number = i
	}
	for _, e := range d.edges {
		edges[e.from] = append(edges[e.from], fmt.Sprint(e.rel, ">", e.to.number))
		edges[e.to] = append(edges[e.to], fmt.Sprint(e.rel, "<", e.from.number))
	}

	first := map[string]*node{}
	d.groupNodes(&grouping{alike, func(n *node) *node {
		slices.Sort(edges[n])
		name, _ := d.labels(n)
		key := fmt.Sprint(name, "\x00", n.category, n.problems, edges[n])
		if first[key] == nil {
			first[key] = n
		}
		return first[key]
	}})
}

// groupKey identifies a group. Failed and successful activities are in different groups.
type groupKey struct {
	by     *node
	kind   prov.Kind
	failed bool
}

// groupNodes merges the nodes of each group that has more than one.
func (d *diagram) groupNodes(grouping *grouping) {
	members := map[groupKey][]*node{}
	var keys []groupKey
	for _, n := range d.nodes {
		by := grouping.groupOf(n)
		if by == nil || n.isFocus || n.mergedInto != nil || n.isStep {
			continue
		}
		k := groupKey{by, n.kind, n.kind == prov.Activity && len(n.problems) > 0}
		if grouping.noun == ofOneJob {
			k = groupKey{by: by, kind: prov.Activity}
		}
		if members[k] == nil {
			keys = append(keys, k)
		}
		members[k] = append(members[k], n)
	}

	for _, k := range keys {
		if len(members[k]) > 1 {
			d.mergeNodes(k, members[k], grouping.noun)
		}
	}
	d.removeMerged()
}

// mergeNodes replaces nodes by one group. If one of them is a group, its members move to the new one.
func (d *diagram) mergeNodes(k groupKey, members []*node, noun string) {
	first := members[0]
	g := &node{
		id: prov.QName{Prefix: "group", Local: noun}, kind: k.kind, category: first.category, owner: first.owner,
		isGenerated: first.isGenerated, group: new(merger),
	}

	switch noun {
	case alike:
		g.group.copies = len(members)
		g.id.Local, _ = d.labels(first)
		g.id.Prefix, g.owner = alike, nil
	case ofOneJob:
		g.id = prov.QName{Prefix: ofOneJob, Local: k.by.ownName()}
		if g.owner = k.by; slices.Contains(members, k.by) {
			g.owner, g.group.mainJob = nil, k.by
		}
	}

	for _, m := range members {
		m.mergedInto = g
		g.isFocus = g.isFocus || m.isFocus
		g.isInvalid = g.isInvalid || m.isInvalid && k.kind == prov.Entity
		if len(m.members()) == 0 {
			g.group.members = append(g.group.members, m)
		}
		for _, inner := range m.members() {
			inner.mergedInto = g
			g.group.members = append(g.group.members, inner)
		}
		for _, problem := range m.problems {
			if g.group.mainJob != nil && g.group.mainJob != m {
				break // a failed attempt is not a failed job
			}
			if !slices.Contains(g.problems, problem) && len(g.problems) < 2 {
				g.problems = append(g.problems, problem)
			}
		}
	}

	d.nodes = append(d.nodes, g)
}

// removeMerged removes merged nodes from the diagram, and makes their groups the owners of other nodes.
func (d *diagram) removeMerged() {
	d.nodes = slices.DeleteFunc(d.nodes, func(n *node) bool { return n.mergedInto != nil })
	for _, n := range d.nodes {
		if n.owner != nil && n.owner.mergedInto != nil {
			n.owner = n.owner.mergedInto
		}
		if n.owner == n {
			n.owner = nil
		}
	}
}

// moveEdgesToGroups connects the edges of merged nodes to the groups.
func (d *diagram) moveEdgesToGroups() {
	if slices.ContainsFunc(d.edges, func(e *edge) bool { return e.from.mergedInto != nil || e.to.mergedInto != nil }) {
		d.moveEdges(func(n *node) *node {
			for n.mergedInto != nil {
				n = n.mergedInto
			}
			return n
		})
	}
}

// moveEdges connects edges to other nodes. It removes an edge if newEnd returns nil, or if both ends become the same
// node.
func (d *diagram) moveEdges(newEnd func(*node) *node) {
	old := d.edges
	d.edges = nil
	known := map[edgeKey]*edge{}
	for _, e := range old {
		from, to := newEnd(e.from), newEnd(e.to)
		if from == nil || to == nil || from == to && e.from != e.to {
			continue
		}
		count := e.count
		d.addEdge(known, from, to, e.rel, "")
		joined := known[edgeKey{from, to, e.rel}]
		joined.count += count - 1
		for _, detail := range e.details {
			if len(joined.details) < 5 && !slices.Contains(joined.details, detail) {
				joined.details = append(joined.details, detail)
			}
		}
	}
}

// groupLabels returns the name and the subtitle of a group.
func (n *node) groupLabels() (name, what string) {
	switch {
	case n.group.mainJob != nil:
		name = fmt.Sprintf("%s and %s", n.group.mainJob.ownName(), count(len(n.members())-1, "part"))
		return name, n.group.mainJob.attribute(prov.QName{Prefix: "uws", Local: "jobId"})
	case n.id.Prefix == ofOneJob:
		return fmt.Sprintf("%s of %s", count(len(n.members()), "part"), n.id.Local), "collapsed"
	case n.id.Prefix == alike:
		return fmt.Sprintf("%d \u00d7 %s", n.group.copies, n.id.Local), "collapsed"
	}
	return fmt.Sprintf("%d %s", len(n.members()), n.id.Local), "collapsed"
}

// removeFarthest removes the nodes that are farthest from the focus, or from the first node, until maxNodes are left.
// It returns the number of elements that are not shown.
func (d *diagram) removeFarthest(maxNodes int) int {
	if len(d.nodes) <= maxNodes {
		return 0
	}
	near := map[*node][]*node{}
	for _, e := range d.edges {
		near[e.from] = append(near[e.from], e.to)
		near[e.to] = append(near[e.to], e.from)
	}
	kept := map[*node]bool{}
	var queue []*node
	keep := func(n *node) {
		if !kept[n] && len(kept) < maxNodes {
			kept[n] = true
			queue = append(queue, n)
		}
	}
	for _, n := range d.nodes {
		if n.isFocus {
			keep(n)
		}
	}
	for _, n := range d.nodes { // also for the other components
		keep(n)
		for len(queue) > 0 {
			n, queue = queue[0], queue[1:]
			for _, m := range near[n] {
				keep(m)
			}
		}
	}

	removed := 0
	for _, n := range d.nodes {
		if !kept[n] {
			removed += max(1, len(n.members()))
		}
	}
	d.nodes = slices.DeleteFunc(d.nodes, func(n *node) bool { return !kept[n] })
	d.moveEdges(func(n *node) *node {
		if kept[n] {
			return n
		}
		return nil
	})
	return removed
}

// The largest number of edges. With more, a picture becomes a grey area.
const (
	edgesPerNode = 8
	maxEdges     = 4000
)

// removeMinorEdges removes edges of less informative relations if there are too many. It returns their number.
func (d *diagram) removeMinorEdges(maxNodes int) int {
	limit := min(maxNodes*edgesPerNode, maxEdges)
	if len(d.edges) <= limit {
		return 0
	}
	rank := map[relation]int{relUsage: -3, relGeneration: -2, relDerivation: -1}
	sorted := slices.Clone(d.edges)
	slices.SortStableFunc(sorted, func(a, b *edge) int { return cmp.Compare(rank[a.rel], rank[b.rel]) })
	d.edges = sorted[:limit]
	return len(sorted) - limit
}
