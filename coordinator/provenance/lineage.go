package provenance

import (
	"context"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// LineageQuery asks for the ancestors or descendants of one node. [Query] explains the fields.
type LineageQuery struct {
	ID        string
	Direction Direction
	Depth     int
	Limit     int // maximum number of jobs; 0 means MaxLineage
	Cursor    string
	Same      bool

	WithoutRows bool
}

// MaxLineage is the largest number of jobs in one Lineage.
const MaxLineage = 10_000

// Lineage has jobs and files with the relations between them. It is made from the indexes of the state only, without
// the provenance documents of the jobs.
type Lineage struct {
	Focus     string // qualified name of the start node
	Nodes     []Node
	Edges     []Edge
	Truncated bool
	Next      string
}

// The kinds of a Node.
const (
	KindJob      = "job"
	KindFile     = "file"
	KindRedacted = "redacted"
)

// Node is a job or a file. A redacted node has an id only, whose prefix is that of a job or of an entity.
type Node struct {
	ID   string // qualified name
	Kind string
	Job  *JobInfo
	File *FileInfo
}

// JobInfo describes a job in lists. Most fields of a deleted job are empty.
type JobInfo struct {
	ID, Definition, Version, Phase, Owner, Site string
	Created, Started, Ended                     time.Time
	Deleted                                     bool
	ReusedFrom                                  string // the job whose results it has; not for those with whom it is shared
}

// FileInfo describes a file in lists.
type FileInfo struct {
	SHA256          string
	Size            int64
	MediaType, Name string
	Collection      bool
	Unhashed        bool // as in prov.Input
	// A result has Job and Result. The Result of a member of a collection is "<collection>/<path>". Any other file has
	// Upload or URL.
	Job, Result, Upload, URL string
	Retracted                *Retraction
	// SameAs lists up to 10 other entities with the same content, so that users recognise an upload that is the result
	// of a job. Only start nodes and the files that they used have it, and only those that no job made.
	SameAs []string
}

// Retraction is a warning that a file should not be used.
type Retraction struct {
	Entity string // qualified name
	Time   time.Time
	By     string
	Reason string
	SHA256 string
}

// The relations of an Edge.
const (
	Used        = "used"
	GeneratedBy = "wasGeneratedBy"
	MemberOf    = "hadMember"
	SameContent = "sameContent"
	CachedFrom  = "cachedFrom"
)

// Edge leads from the effect to the cause: from a job to the file that it used, or from a result to the job that made
// it. A hadMember edge leads from the collection to the file.
type Edge struct {
	From, To string
	Relation string
	Role     string
}

// Lineage finds the ancestors or descendants of a job or a file, see [traversal]. Nodes that p may not read are
// redacted. Errors are ErrNotFound and *InvalidError.
func (s *Service) Lineage(ctx context.Context, p auth.Principal, q LineageQuery) (*Lineage, error) {
	queryKey := newQueryKey("lineage", q.ID, q.Direction, q.Depth, q.Same)
	from, err := decodePosition(queryKey, q.Cursor)
	if err != nil {
		return nil, err
	}

	answer := new(Lineage)

	memory := newSearchMemory(ctx)
	defer memory.release()
	err = s.search(ctx, memory, func(v *state.View) error {
		start, err := s.findTarget(v, p, q.ID)
		if err != nil {
			return err
		}
		answer.Focus = start.qname().String()
		t := s.newTraversal(v, p, memory, traversalOptions{
			direction: q.Direction, depth: q.Depth, limit: limitOrMax(q.Limit, MaxLineage), sameContent: q.Same,
			withFailed: true, from: from, withoutRows: q.WithoutRows,
		})
		if err := t.run([]node{start.node}); err != nil {
			return err
		}
		answer.Truncated, answer.Next = t.hasMore, t.nextCursor(queryKey)
		answer.Edges = t.pageEdges()
		answer.Nodes, err = t.pageNodes()
		return err
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// limitOrMax returns the requested limit, but at most max. Without a request it returns max.
func limitOrMax(requested, max int) int {
	if requested <= 0 || requested > max {
		return max
	}
	return requested
}

// pageNodes returns the jobs and files of the requested page.
func (t *traversal) pageNodes() ([]Node, error) {
	nodes := make([]Node, 0, len(t.order))
	for _, n := range t.order {
		if !t.isOnPage(n) {
			continue
		}
		description, err := t.describe(n)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, description)
	}
	return nodes, nil
}

// pageEdges returns the relations between the nodes of the requested page. The roles of redacted nodes are secret.
func (t *traversal) pageEdges() []Edge {
	edges := make([]Edge, 0, len(t.edges))
	for _, e := range t.edges {
		if t.isOnPage(e.from) && t.isOnPage(e.to) {
			role := e.role
			if !t.isVisible(e.from) || !t.isVisible(e.to) {
				role = ""
			}
			edges = append(edges, Edge{
				From: t.idFor(e.from).String(), To: t.idFor(e.to).String(), Relation: e.relation, Role: role,
			})
		}
	}
	return edges
}

func (t *traversal) isOnPage(n node) bool {
	if n.kind == jobNode {
		return t.jobs[n.name].isOnPage
	}
	return t.files[n.name].isOnPage
}

func (t *traversal) isVisible(n node) bool {
	if n.kind == jobNode {
		return t.jobs[n.name].isVisible
	}
	return t.files[n.name].isVisible
}

// idFor returns the id that the caller gets for a node.
func (t *traversal) idFor(n node) prov.QName {
	if t.isVisible(n) {
		return n.qname()
	}
	return t.service.redactedID(t.caller, n)
}

// describe returns what the caller may know of a node.
func (t *traversal) describe(n node) (Node, error) {
	description := Node{ID: t.idFor(n).String(), Kind: KindRedacted}
	switch {
	case !t.isVisible(n):
	case n.kind == jobNode:
		description.Kind, description.Job = KindJob, t.service.newJobInfo(t.caller, t.jobs[n.name].job)
	default:
		f := t.files[n.name]
		description.Kind, description.File = KindFile, &f.info
		if t.hasRetractions {
			var err error
			if f.info.Retracted, err = currentRetraction(t.view, n.name); err != nil {
				return Node{}, err
			}
		}
		if f.isNearStart {
			return description, t.service.findSameContent(t.view, t.caller, n.name, &f.info)
		}
	}
	return description, nil
}

// findSameContent sets SameAs of a file that no job made.
func (s *Service) findSameContent(v *state.View, p auth.Principal, local string, info *FileInfo) error {
	if info.Job != "" || info.SHA256 == "" {
		return nil
	}
	same, _, err := s.filesWithContent(v, p, info.SHA256, local, maxSameAs)
	for _, f := range same {
		info.SameAs = append(info.SameAs, node{fileNode, f.local}.qname().String())
	}
	return err
}

// maxSameAs limits FileInfo.SameAs.
const maxSameAs = 10

func (s *Service) newJobInfo(p auth.Principal, j *state.Job) *JobInfo {
	info := &JobInfo{
		ID: j.Id, Definition: j.Definition, Version: j.DefinitionVersion, Phase: j.Phase, Owner: j.Owner, Site: j.Site,
		Created: state.Time(j.CreatedUs), Started: state.Time(j.StartedUs),
		Ended:   state.Time(j.EndedUs),
		Deleted: j.Deleted,
	}
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil {
		info.ReusedFrom = j.ReusedFrom
	}
	return info
}
