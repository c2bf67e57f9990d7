package provenance

import (
	"context"
	"fmt"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// Direction is the direction in which relations are followed.
type Direction int

// The directions, with the names of ProvSAP.
const (
	Back  Direction = iota // to causes: ancestors
	Forth                  // to effects: descendants
	Both
)

// String returns the value of the request parameter DIRECTION.
func (d Direction) String() string { return [...]string{"BACK", "FORTH", "BOTH"}[d] }

// All as the depth of a query follows relations to their ends.
const All = -1

// Query asks for a part of the provenance of all jobs. It finds jobs and files from the start nodes, by the relations
// used and wasGeneratedBy. The answer also has the descriptions of the jobs that it finds.
type Query struct {
	// IDs are the start nodes: qualified names (job:…, ent:…, data:…, agt:…, jdl:…), their IRIs, ids of jobs, local
	// names of entities, "sha256:<hex>", "consort:<job>/<result>", or URLs of jobs.
	IDs []string
	// Depth is how many relations between jobs and files are followed, or All. With depth 0 the answer has only the
	// start nodes, without their descriptions.
	Depth     int
	Direction Direction
	// Agents includes agents. FollowAgents also follows users and sites to their other jobs.
	Agents, FollowAgents bool
	// Members includes the files of collections, and Steps the attempts and transfers of jobs. Same also follows files
	// to others with the same content.
	Members, Steps, Same bool
	// Descriptions selects the descriptions by definitions: 0 none, 1 of jobs, 2 also of their parameters and files.
	Descriptions int
	// Configuration includes parameters and configuration files.
	Configuration bool
	// MaxRecords is the maximum number of jobs in the answer; 0 means MaxJobs.
	MaxRecords int
	// Cursor is Next of the previous page.
	Cursor string
	// Since and Until limit the time of creation of jobs, unless they are zero. They do not apply to start nodes.
	Since, Until time.Time
	// Failed includes jobs that failed or were aborted.
	Failed bool
	// Site excludes the jobs of other sites, unless it is empty.
	Site string
	// WithoutRows leaves out the rows of the sweeps that jobs have gathered; see Answer.Gathered.
	WithoutRows bool
}

// MaxJobs is the largest number of jobs in one answer.
const MaxJobs = 1000

// DefaultQuery returns a query for start nodes, with the default options.
func DefaultQuery(ids ...string) Query {
	return Query{IDs: ids, Depth: 1, Agents: true, Configuration: true, Failed: true}
}

// Answer is a provenance graph with its context. Call Release after writing the graph: until then, its memory counts
// against the limit.
type Answer struct {
	Graph *prov.Graph
	// Job and Facts are what the graph was made from. Only JobGraphWithFacts sets both.
	Job   *jobs.Job
	Facts *prov.Job
	// Truncated means that the answer is incomplete. Next is the cursor of the next page, if there is one.
	Truncated bool
	Next      string
	// Focus are the start nodes.
	Focus []prov.QName

	// Gathered has the inputs whose rows are left out.
	Gathered []Gathered

	release func()
}

// Release frees the memory of the graph. It may be called again.
func (a *Answer) Release() {
	if a.release != nil {
		a.release()
	}
}

// maxStarts is the largest number of start nodes of one query.
const maxStarts = 100

// Query returns the part of the provenance that q asks for. Nodes that p may not read are in the graph as redacted
// nodes, with ids that only p gets. Errors are ErrNotFound, *InvalidError and jobs.ErrBusy.
func (s *Service) Query(ctx context.Context, p auth.Principal, q Query) (*Answer, error) {
	if err := q.validate(); err != nil {
		return nil, err
	}
	queryKey := newQueryKey(
		"query", q.IDs, q.Depth, q.Direction, q.FollowAgents, q.Same, q.Since, q.Until, q.Failed, q.Site,
	)
	from, err := decodePosition(queryKey, q.Cursor)
	if err != nil {
		return nil, err
	}

	answer := new(Answer)
	var b *graphBuilder
	memory := newSearchMemory(ctx)
	defer memory.release()
	err = s.search(ctx, memory, func(v *state.View) error {
		try := newGraphBuilder(s, q, memory) // a try that finds no room keeps nothing while the request waits
		answer.Focus = nil
		if err := try.findStarts(v, p); err != nil {
			return err
		}
		var starts []node
		for _, start := range try.starts {
			starts = append(starts, start.node)
			answer.Focus = append(answer.Focus, start.id)
		}

		try.lineage = s.newTraversal(v, p, memory, traversalOptions{
			direction: q.Direction, depth: q.Depth, limit: limitOrMax(q.MaxRecords, MaxJobs), from: from,
			sameContent: q.Same, followAgents: q.FollowAgents, asDocuments: true,
			withFailed: q.Failed, since: q.Since, until: q.Until, site: q.Site, withoutRows: q.WithoutRows,
		})
		if err := try.lineage.run(starts); err != nil {
			return err
		}
		answer.Truncated, answer.Next = try.lineage.hasMore, try.lineage.nextCursor(queryKey)
		try.isFirstPage = from.skippedJobs == 0
		if err := try.readPage(v); err != nil {
			return err
		}
		b = try
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, stored := range b.pageJobs {
		if q.WithoutRows {
			answer.Gathered = append(answer.Gathered, stored.leaveOutRows()...)
		}
	}
	return b.build(ctx, answer, b.makeGraph)
}

func (q *Query) validate() error {
	switch {
	case len(q.IDs) == 0:
		return &InvalidError{Parameter: "ID", Problem: "is missing"}
	case len(q.IDs) > maxStarts:
		return &InvalidError{
			Parameter: "ID", Value: fmt.Sprint(len(q.IDs)),
			Problem: fmt.Sprintf("are too many; at most %d are allowed", maxStarts),
		}
	case q.Depth < All:
		return &InvalidError{
			Parameter: "DEPTH", Value: fmt.Sprint(q.Depth), Allowed: []string{"0", "1", "2", "…", "ALL"},
		}
	case q.Direction < Back || q.Direction > Both:
		return &InvalidError{
			Parameter: "DIRECTION", Value: fmt.Sprint(int(q.Direction)), Allowed: []string{"BACK", "FORTH", "BOTH"},
		}
	case q.Descriptions < 0 || q.Descriptions > 2:
		return &InvalidError{
			Parameter: "DESCRIPTIONS", Value: fmt.Sprint(q.Descriptions), Allowed: []string{"0", "1", "2"},
		}
	}
	return nil
}
