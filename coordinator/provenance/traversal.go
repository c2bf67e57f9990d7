package provenance

import (
	"errors"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// Limits of one traversal. An answer that reaches one is marked as truncated.
const (
	maxVisitedJobs = 100_000 // including the jobs of earlier pages
	maxSameContent = 100     // files with the same content
	readAtOnce     = 256     // entries of an index
)

// traversalOptions are the parts of a [Query] or [LineageQuery] that decide which nodes are visited.
type traversalOptions struct {
	direction                 Direction
	depth, limit              int // limit is in jobs
	sameContent, followAgents bool
	withFailed                bool
	since, until              time.Time
	site                      string
	from                      position // the first job of the page
	withoutRows               bool
	asDocuments               bool    // back from a job, follow only the files of its project that its document has
	withCopies                bool    // see followCopies
	onlyJobs                  bool    // of the files of projects, follow only those that lead to further jobs
	ownedBy                   *string // if it is set, the traversal ends at deleted jobs and at those of other owners
}

// seenJob is a job that a traversal visited.
type seenJob struct {
	job *state.Job
	// isVisible: the caller may read the job. Otherwise it is shown as a redacted node.
	isVisible  bool
	depth      int
	isOnPage   bool // it belongs to the requested page
	hasResults bool // its results were followed
}

// seenFile is a file that a traversal visited.
type seenFile struct {
	info        FileInfo
	isVisible   bool   // the caller may read it
	viaJob      string // that job
	isOnPage    bool
	isNearStart bool // it is a start node, or used by one
}

// edge is a relation between two visited nodes, from effect to cause as in [Edge].
type edge struct {
	from, to       node
	relation, role string
}

// step is a node to continue from, and in which direction. depth counts the relations from a start node.
type step struct {
	node
	direction Direction
	depth     int
}

// traversal follows relations from job to file to job, breadth first. All reads are in one transaction.
//
// It visits each node once in each direction. It stops at the depth of the query, and when the page is full. Later
// pages repeat the traversal and skip the jobs of the earlier ones, which is why they exclude jobs that were created
// since.
type traversal struct {
	service *Service
	view    *state.View
	caller  auth.Principal
	options traversalOptions
	memory  *searchMemory
	scripts *useFinder

	jobs    map[string]*seenJob
	files   map[string]*seenFile
	order   []node // jobs and files, in the order of their discovery
	edges   []edge
	isDoubt map[edge]bool // the file may not have been read; only on the way forth
	hasEdge map[edge]bool // the content of edges

	queue       []step
	visited     map[step]bool                // with depth 0
	seenContent map[string]bool              // SHA-256 and direction
	knownUses   map[string][]state.ResultUse // uses of files that were already read

	jobCount       int  // jobs that passed the filters
	isFull         bool // no more jobs are added, only files and relations of the present ones
	hasMore        bool // the answer is incomplete
	isCutOff       bool // the rest is over a limit, so that no further page can have it
	hasRetractions bool // some file is retracted, so each file must be checked
}

// newTraversal prepares a traversal for a caller. The first page fixes the time after which new jobs are ignored.
func (s *Service) newTraversal(v *state.View, p auth.Principal, memory *searchMemory, q traversalOptions) *traversal {
	if q.from.asOf == 0 {
		q.from.asOf = v.LastTimeUs()
	}
	return &traversal{
		service: s, view: v, caller: p, options: q, memory: memory, scripts: s.newUseFinder(v, p, memory),
		jobs: map[string]*seenJob{}, files: map[string]*seenFile{}, hasEdge: map[edge]bool{}, isDoubt: map[edge]bool{},
		visited: map[step]bool{}, seenContent: map[string]bool{}, knownUses: map[string][]state.ResultUse{},
	}
}

// run follows the relations from the start nodes, and then finds the files of the requested page.
func (t *traversal) run(starts []node) error {
	retractions, _, err := t.view.Retractions(nil, 1)
	if err != nil {
		return err
	}
	t.hasRetractions = len(retractions) > 0

	err = t.follow(starts)
	if t.scripts.damage != nil && !t.hasMore {
		t.hasMore = true
		t.isCutOff = true
	}
	t.queue, t.visited, t.hasEdge = nil, nil, nil // their memory is needed for the answer
	t.markPage()
	return err
}

func (t *traversal) follow(starts []node) error {
	directions := []Direction{t.options.direction}
	if t.options.direction == Both {
		directions = []Direction{Back, Forth}
	}

	for _, n := range starts {
		if err := t.addStart(n); err != nil {
			return err
		}
		for _, d := range directions {
			t.enqueue(step{n, d, 0})
		}
	}

	for len(t.queue) > 0 {
		if err := t.memory.growTo(nodeMemory*(len(t.jobs)+len(t.files)) + edgeMemory*len(t.edges)); err != nil {
			return err
		}
		next := t.queue[0]
		t.queue = t.queue[1:]
		if err := t.followNode(next); err != nil {
			return err
		}
	}
	return nil
}

// nextCursor returns the cursor of the next page, or "" if there is none.
func (t *traversal) nextCursor(queryKey string) string {
	if !t.hasMore || t.isCutOff {
		return ""
	}
	return position{t.options.from.skippedJobs + t.options.limit, t.options.from.asOf}.cursor(queryKey)
}

// enqueue adds a step, unless its node was already visited in this direction.
func (t *traversal) enqueue(s step) {
	key := step{s.node, s.direction, 0}
	if !t.visited[key] {
		t.visited[key] = true
		t.queue = append(t.queue, s)
	}
}

// addStart adds a node of the query. The caller may read it.
func (t *traversal) addStart(n node) error {
	switch n.kind {
	case jobNode:
		_, err := t.addJob(n.name, 0, asStart)
		return err
	case fileNode:
		f, err := t.service.findFile(t.view, t.caller, n.name)
		if err != nil {
			return err
		}
		file := t.addFile(n.name, f.info)
		file.info, file.isVisible, file.viaJob, file.isNearStart = f.info, true, f.viaJob, true
		file.isOnPage = file.isOnPage || t.options.from.skippedJobs == 0
	}
	return nil
}

// way is how a traversal has come to a job.
type way int

const (
	byIndex way = iota
	byName      // a node that the caller sees has its id
	asStart
)

// wayFrom returns the way to a job whose id is part of a node.
func wayFrom(isVisible bool) way {
	if isVisible {
		return byName
	}
	return byIndex
}

// addJob adds a job. It returns nil if the filters exclude the job, or if the page is full.
func (t *traversal) addJob(id string, depth int, came way) (*seenJob, error) {
	if j, ok := t.jobs[id]; ok {
		return j, nil
	}

	job, err := t.view.JobOrDeleted(id)
	if errors.Is(err, state.ErrNotFound) {
		t.jobs[id] = nil
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	visible := t.service.mayFind(t.caller, job) || came != byIndex && t.service.mayRead(t.caller, job)
	if came != asStart && !t.passesFilters(job, visible) {
		t.jobs[id] = nil
		return nil, nil
	}

	if t.jobCount == t.options.from.skippedJobs+t.options.limit || t.jobCount == maxVisitedJobs {
		t.isFull, t.hasMore, t.isCutOff = true, true, t.jobCount == maxVisitedJobs
		return nil, nil
	}

	j := &seenJob{job: job, isVisible: visible, depth: depth, isOnPage: t.jobCount >= t.options.from.skippedJobs}
	t.jobCount++
	t.jobs[id] = j
	t.order = append(t.order, node{jobNode, id})
	return j, nil
}

// passesFilters applies the filters of the query. A job that the caller may not read always passes: otherwise
// repeated queries with other filters would reveal when and where it ran.
func (t *traversal) passesFilters(j *state.Job, visible bool) bool {
	phase := uws.Phase(j.Phase)
	isDraft := j.QueuedUs == 0 && !j.Deleted // or was one until it ended; it used nothing
	if j.CreatedUs > t.options.from.asOf || isDraft {
		return false
	}
	if owner := t.options.ownedBy; owner != nil && (j.Deleted || j.Owner != *owner) {
		return false
	}
	created := time.UnixMicro(j.CreatedUs)
	return !visible ||
		(t.options.withFailed || phase != uws.Error && phase != uws.Aborted) &&
			(t.options.since.IsZero() || !created.Before(t.options.since)) &&
			(t.options.until.IsZero() || !created.After(t.options.until)) &&
			(t.options.site == "" || j.Site == t.options.site)
}

// addFile adds a file by the local name of its entity.
func (t *traversal) addFile(local string, info FileInfo) *seenFile {
	f := t.files[local]
	if f == nil {
		f = &seenFile{info: info}
		t.files[local] = f
		t.order = append(t.order, node{fileNode, local})
	}
	return f
}

// showFile makes a file visible if the caller may read it because of a job that made or used it.
func (t *traversal) showFile(j *seenJob, local string, info FileInfo) error {
	f := t.files[local]
	if !j.isVisible || j.job.Deleted || f.isVisible {
		return nil
	}
	readable, err := t.service.mayReadInput(t.view, t.caller, j.job, local)
	if readable {
		f.isVisible, f.viaJob, f.info = true, j.job.Id, info
	}
	return err
}

func (t *traversal) addEdge(from, to node, relation, role string) {
	e := edge{from, to, relation, role}
	if !t.hasEdge[e] {
		t.hasEdge[e] = true
		t.edges = append(t.edges, e)
	}
}

// markPage finds the files of the requested page: those related to its jobs, and those related to such files.
func (t *traversal) markPage() {
	for _, e := range t.edges {
		if e.from.kind == e.to.kind {
			continue
		}
		if t.isOnPage(e.from) || t.isOnPage(e.to) {
			for _, n := range []node{e.from, e.to} {
				if n.kind == fileNode {
					t.files[n.name].isOnPage = true
				}
			}
		}
	}

	for again := true; again; {
		again = false
		for _, e := range t.edges {
			if e.from.kind == fileNode && e.to.kind == fileNode && t.isOnPage(e.from) != t.isOnPage(e.to) {
				t.files[e.from.name].isOnPage, t.files[e.to.name].isOnPage = true, true
				again = true
			}
		}
	}
}
