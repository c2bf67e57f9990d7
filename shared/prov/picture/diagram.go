package picture

import (
	"slices"

	"consort/shared/prov"
	"consort/shared/usertext"
)

// diagram has the nodes and edges of a picture.
type diagram struct {
	nodes []*node
	edges []*edge
	index map[prov.QName]*node // only while the diagram is made
	model Model

	scripts prov.ScriptNames
}

// node is an element of the graph, or a group of merged elements. Nodes and edges are small, because a graph can have
// half a million of each.
type node struct {
	id       prov.QName
	graph    *prov.Graph // nil if relations refer to an element that the graph does not have
	problems []string    // such as ERROR, or invalidated with the reason
	owner    *node       // the activity, entity or agent that the node is a part of, such as the job of a result

	mergedInto *node   // the group that replaces this node
	group      *merger // nil for a single element
	number     int     // index in diagram.nodes, for the layout

	kind        prov.Kind
	category    category
	isStep      bool // it has a summary
	isInvalid   bool // the graph has an invalidation of it
	isFocus     bool
	isGenerated bool // the owner generated it
	isShared    bool // several jobs used it
}

// merger is what has been merged into a group.
type merger struct {
	members []*node
	mainJob *node // the job, if this is the group of a job with its parts
	copies  int   // the number of similar nodes, if this is a group of such
}

// members returns the nodes of a group, and nil for a single element.
func (n *node) members() []*node {
	if n.group == nil {
		return nil
	}
	return n.group.members
}

// statement returns nil unless the graph has the element.
func (n *node) statement() *prov.Statement {
	if n.graph == nil {
		return nil
	}
	st, _ := n.graph.Get(n.kind, n.id)
	return st
}

// edge is the line for one relation, or for several of one kind between the same nodes.
type edge struct {
	from, to *node
	details  []string // roles and types
	count    int32
	rel      relation
}

// category is what a node is in the provenance of a job. Labels and groups depend on it. If the types of a node have
// several categories, the last one in this list counts.
type category uint8

const (
	categoryOther category = iota
	categoryJob
	categoryAttempt
	categoryTransfer
	categoryParameter
	categoryConfig
	categoryDefinition
	categoryParameterDescription
	categoryUsageDescription
	categoryGenerationDescription
	categoryConfigDescription
	categoryEntityDescription
	categoryDataset
	categoryMember
	categoryLog
	categoryReplica
	categoryContent
	categorySoftware
	categoryBundle
	categoryRedacted
)

// Attributes and types that labels and owners depend on.
var (
	nameType  = prov.QName{Prefix: "prov", Local: "type"}
	nameLabel = prov.QName{Prefix: "prov", Local: "label"}
	nameRole  = prov.QName{Prefix: "prov", Local: "role"}

	typePartOf = fed("wasPartOf")
)

func fed(local string) prov.QName    { return prov.QName{Prefix: "fed", Local: local} }
func voprov(local string) prov.QName { return prov.QName{Prefix: "voprov", Local: local} }

// categoryOfType has the category for each value of prov:type.
var categoryOfType = map[prov.QName]category{
	fed("Job"):                        categoryJob,
	fed("Attempt"):                    categoryAttempt,
	fed("Transfer"):                   categoryTransfer,
	fed("Content"):                    categoryContent,
	fed("Replica"):                    categoryReplica,
	fed("Log"):                        categoryLog,
	fed("Software"):                   categorySoftware,
	fed("Redacted"):                   categoryRedacted,
	voprov("Parameter"):               categoryParameter,
	voprov("ConfigFile"):              categoryConfig,
	voprov("DatasetEntity"):           categoryDataset,
	voprov("ActivityDescription"):     categoryDefinition,
	voprov("ParameterDescription"):    categoryParameterDescription,
	voprov("UsageDescription"):        categoryUsageDescription,
	voprov("GenerationDescription"):   categoryGenerationDescription,
	voprov("ConfigFileDescription"):   categoryConfigDescription,
	voprov("EntityDescription"):       categoryEntityDescription,
	voprov("DatasetDescription"):      categoryEntityDescription,
	voprov("ValueDescription"):        categoryEntityDescription,
	{Prefix: "prov", Local: "Bundle"}: categoryBundle,
}

// newDiagram makes the diagram of a graph, with one node for each element and one edge for each relation.
func newDiagram(g *prov.Graph, o Options) *diagram {
	d := &diagram{index: map[prov.QName]*node{}, model: o.Model, scripts: prov.NewScriptNames(g)}
	for _, kind := range []prov.Kind{prov.Activity, prov.Agent, prov.Entity} {
		for r := range g.Statements(kind) {
			d.addElement(g, r)
		}
	}

	for id := range g.Bundles() {
		d.node(id, prov.Entity).category = categoryBundle
	}

	d.addRelations(g)
	d.setInputOwners()

	for _, id := range o.Focus {
		if n := d.index[id]; n != nil {
			n.isFocus = true
		}
	}
	d.index = nil
	return d
}

// node returns the node of an element, and adds it if necessary.
func (d *diagram) node(id prov.QName, kind prov.Kind) *node {
	n := d.index[id]
	if n == nil {
		n = &node{id: id, kind: kind}
		d.index[id] = n
		d.nodes = append(d.nodes, n)
	}
	return n
}

// addElement adds the node of an element. If the same name is an entity and an agent, the first one counts.
func (d *diagram) addElement(g *prov.Graph, st *prov.Statement) {
	n := d.node(st.ID, st.Kind)
	if n.graph != nil {
		return
	}
	n.graph = g
	n.isStep = st.Summary() != nil
	for _, a := range st.Attrs {
		if a.Name != nameType {
			continue
		}
		if q, ok := a.Value.QName(); ok {
			n.category = max(n.category, categoryOfType[q])
		}
	}
	n.problems = findFailure(st)
}

// findFailure returns the phase of a job, or the outcome of an attempt, that did not succeed.
func findFailure(st *prov.Statement) []string {
	for _, name := range []prov.QName{{Prefix: "uws", Local: "phase"}, fed("outcome")} {
		v, ok := st.Attr(name)
		switch {
		case !ok:
		case slices.Contains([]string{"ERROR", "ABORTED", "failed", "lost", "cancelled"}, v.Text()):
			return []string{v.Text()}
		}
	}
	return nil
}

// addRelations adds the edges of the graph. The plan of an association gets an edge only if it has no other.
func (d *diagram) addRelations(g *prov.Graph) {
	known := map[edgeKey]*edge{}
	var kind prov.Kind
	for st := range g.All() {
		if st.Kind != kind { // relations of different kinds never share an edge
			kind = st.Kind
			clear(known)
		}
		switch from, to := d.findEnds(st); {
		case st.Kind.IsElement():
		case st.Kind == prov.Invalidation:
			d.markInvalid(st)
			d.addRelation(known, from, to, st)
		default:
			d.addRelation(known, from, to, st)
		}
	}

	joined := map[prov.QName]bool{} // by plan
	for st := range g.Statements(prov.Association) {
		joined[st.Ref(2)] = false
	}
	for _, e := range d.edges {
		for _, end := range []*node{e.from, e.to} {
			if _, isPlan := joined[end.id]; isPlan {
				joined[end.id] = true
			}
		}
	}

	for st := range g.Statements(prov.Association) {
		if plan := st.Ref(2); !plan.IsZero() && !joined[plan] {
			d.addEdge(known, d.node(st.Ref(0), prov.Activity), d.node(plan, prov.Entity), relPlan, "")
		}
	}
}

// findEnds returns the nodes that a relation connects. Either may be missing.
func (d *diagram) findEnds(st *prov.Statement) (from, to *node) {
	kinds := endKinds[st.Kind]
	if q := st.Ref(0); !q.IsZero() {
		from = d.node(q, kinds[0])
	}
	if q := st.Ref(1); !q.IsZero() {
		to = d.node(q, kinds[1])
	}
	return from, to
}

// endKinds are the kinds of nodes at the ends of a relation, for elements that the graph does not have.
var endKinds = map[prov.Kind][2]prov.Kind{
	prov.Generation:     {prov.Entity, prov.Activity},
	prov.Usage:          {prov.Activity, prov.Entity},
	prov.Communication:  {prov.Activity, prov.Activity},
	prov.Start:          {prov.Activity, prov.Entity},
	prov.End:            {prov.Activity, prov.Entity},
	prov.Invalidation:   {prov.Entity, prov.Activity},
	prov.Derivation:     {prov.Entity, prov.Entity},
	prov.Attribution:    {prov.Entity, prov.Agent},
	prov.Association:    {prov.Activity, prov.Agent},
	prov.Delegation:     {prov.Agent, prov.Agent},
	prov.Influence:      {prov.Entity, prov.Entity},
	prov.Specialization: {prov.Entity, prov.Entity},
	prov.Alternate:      {prov.Entity, prov.Entity},
	prov.Membership:     {prov.Entity, prov.Entity},
}

func (d *diagram) markInvalid(st *prov.Statement) {
	n := d.node(st.Ref(0), prov.Entity)
	n.isInvalid = true
	problem := "invalidated"
	if v, ok := st.Attr(fed("reason")); ok {
		problem += ": " + cleanText(usertext.ShortenBytes(v.Text(), 80))
	}
	if !slices.Contains(n.problems, problem) && len(n.problems) < 3 {
		n.problems = append(n.problems, problem)
	}
}

// addRelation adds the edge of a relation. Some relations also define the owner of a node.
func (d *diagram) addRelation(known map[edgeKey]*edge, from, to *node, st *prov.Statement) {
	if st.Kind == prov.Start || st.Kind == prov.End {
		// The relation may have an activity that started or ended this one, in addition to a trigger, or instead of it.
		if starter := st.Ref(2); !starter.IsZero() && from != nil {
			d.addEdge(known, from, d.node(starter, prov.Activity), relationOfKind[st.Kind], "")
		}
	}

	if from == nil || to == nil {
		return
	}

	rel, detail := d.classifyRelation(st)
	d.addEdge(known, from, to, rel, detail)

	switch {
	case rel == relGeneration:
		from.isGenerated = true
		setOwner(from, to)
	case st.Kind == prov.Communication && st.HasType(typePartOf):
		setOwner(from, to)
	case rel == relMembership:
		setOwner(to, from)
		if to.category == categoryDataset || to.category == categoryOther {
			to.category = categoryMember
		}
	case rel == relSpecialization && to.category == categoryContent:
		setOwner(to, from)
	case st.Kind == prov.Influence && to.category != categoryDefinition && to.kind == prov.Entity:
		setOwner(to, from)
	}
}

// setOwner sets the owner of a node that has none.
func setOwner(n, owner *node) {
	if n.owner == nil && n != owner {
		n.owner = owner
	}
}

// setInputOwners makes the job that used a file its owner, if no job made the file and only one used it.
func (d *diagram) setInputOwners() {
	user := map[*node]*node{}
	for _, e := range d.edges {
		if e.rel != relUsage || e.to.kind != prov.Entity || e.to.owner != nil {
			continue
		}
		root := e.from.outermostOwner()
		if known := user[e.to]; known != nil && known != root {
			e.to.isShared = true
		}
		user[e.to] = root
	}

	for input, job := range user {
		if !input.isShared && job != input {
			input.owner = job
		}
	}
}

// maxOwners limits how many owners are followed, because a hostile graph may have cycles. Jobs need four.
const maxOwners = 16

// outermostOwner returns the owner that has no owner, or the node itself.
func (n *node) outermostOwner() *node {
	for i := 0; n.owner != nil && i < maxOwners; i++ {
		n = n.owner
	}
	return n
}

type edgeKey struct {
	from, to *node
	rel      relation
}

// addEdge adds an edge, or counts the relation with an edge of the same kind.
func (d *diagram) addEdge(known map[edgeKey]*edge, from, to *node, rel relation, detail string) {
	key := edgeKey{from, to, rel}
	e := known[key]
	if e == nil {
		e = &edge{from: from, to: to, rel: rel}
		known[key] = e
		d.edges = append(d.edges, e)
	}
	e.count++
	if detail != "" && len(e.details) < 5 && !slices.Contains(e.details, detail) {
		e.details = append(e.details, detail)
	}
}
