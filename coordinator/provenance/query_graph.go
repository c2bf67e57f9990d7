package provenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// Limits of one answer.
const (
	maxMembers  = 100_000               // files of collections
	maxInternal = siteapi.MaxProvenance // bytes of the provenance that codes wrote
	maxStored   = 8 << 20               // bytes that are read from the state
)

// graphBuilder makes the graph of an answer to a [Query]. First it reads all jobs that it needs (readPage). After the
// transaction it merges the graphs of these jobs, selects the elements that the query wants, and removes the others
// (makeGraph).
type graphBuilder struct {
	service     *Service
	query       Query
	memory      *searchMemory // counts what is read from the state
	starts      []target
	isFirstPage bool
	lineage     *traversal
	authority   string
	retractions *jobs.Retractions // nil until the job of a script is read

	pageJobs    map[string]*storedJob // the jobs of the page, by id; nil if there was no room
	otherJobs   map[string]*storedJob // further jobs, which describe files of the page
	definitions []*prov.Definition    // those that are start nodes, or that name a person who is one
	sameContent map[string][]string   // SameAs of the files of the page

	// How much more the answer may have.
	membersLeft, internalLeft, storedLeft int64
	isIncomplete                          bool // one of these limits was reached

	full        *prov.Graph            // everything about pageJobs and definitions, until it becomes the answer
	otherGraphs map[string]*prov.Graph // of otherJobs; one job can describe many files
	selected    map[prov.QName]bool    // the elements of full that the answer has
}

func newGraphBuilder(s *Service, q Query, memory *searchMemory) *graphBuilder {
	b := &graphBuilder{
		service: s, query: q, memory: memory, lineage: new(traversal),
		pageJobs: map[string]*storedJob{}, otherJobs: map[string]*storedJob{}, sameContent: map[string][]string{},
		internalLeft: maxInternal, storedLeft: maxStored, otherGraphs: map[string]*prov.Graph{},
	}
	if q.Members {
		b.membersLeft = maxMembers
	}
	return b
}

// findStarts finds the start nodes of the query.
func (b *graphBuilder) findStarts(v *state.View, p auth.Principal) error {
	for _, id := range b.query.IDs {
		t, err := b.service.findTarget(v, p, id)
		if err != nil {
			return err
		}
		b.starts = append(b.starts, t)
		if _, isMember := collectionOf(t.entityName()); isMember {
			b.membersLeft = maxMembers // the graph of the job must have this file
		}
	}
	return nil
}

// readJob reads a job, or returns nil if there is no room for it. There is always room for the first one.
func (b *graphBuilder) readJob(v *state.View, id string) (*storedJob, error) {
	if b.storedLeft <= 0 {
		b.isIncomplete = true
		return nil, nil
	}
	stored, err := b.service.readStoredJob(v, b.lineage.caller, id)
	if err != nil {
		return nil, err
	}
	if b.retractions == nil && stored.job.Definition.Script != nil {
		if b.retractions, err = b.service.cfg.Jobs.Retractions(v, b.lineage.caller); err != nil {
			return nil, err
		}
	}
	if err := b.memory.addProject(v, stored.job.Job); err != nil {
		return nil, err
	}
	project, err := b.service.readProject(v, b.lineage.caller, stored.job.Job, b.retractions, b.query.WithoutRows)
	if err != nil {
		return nil, err
	}
	stored.project = project.documented()
	b.storedLeft -= stored.storedBytes()
	return stored, nil
}

// build waits until there is memory for the graph of an answer, and then makes it.
func (b *graphBuilder) build(
	ctx context.Context, answer *Answer, makeGraph func(context.Context) (*prov.Graph, error),
) (*Answer, error) {
	release, err := reserve(ctx, b.estimateMemory(), slices.Collect(maps.Values(b.pageJobs))...)
	if err != nil {
		return nil, err
	}
	answer.release = release
	if answer.Graph, err = makeGraph(ctx); err != nil {
		release()
		return nil, err
	}
	answer.Truncated = answer.Truncated || b.isIncomplete
	return answer, nil
}

// estimateMemory returns how many bytes the graph will need.
func (b *graphBuilder) estimateMemory() int64 {
	size, internalBytes := int64(0), int64(0)
	for _, stored := range slices.AppendSeq(slices.Collect(maps.Values(b.pageJobs)), maps.Values(b.otherJobs)) {
		if stored == nil {
			continue
		}
		size += stored.estimateMemory(b.membersLeft)
		if b.hasResults(stored.job.Id) {
			written, _ := stored.internalSize()
			internalBytes += written
		}
	}
	return size + internalFactor*min(internalBytes, maxInternal)
}

// hasResults reports whether the answer has the results of a job. These include the provenance that its code wrote.
func (b *graphBuilder) hasResults(id string) bool {
	j := b.lineage.jobs[id]
	return j != nil && j.hasResults
}

// readPage reads everything from the state that the graph is made from.
func (b *graphBuilder) readPage(v *state.View) error {
	_, b.authority = v.Cluster()

	var err error
	for _, start := range b.starts {
		if b.definitions, err = b.service.findDefinitions(v, b.lineage.caller, start.node, b.definitions); err != nil {
			return err
		}
	}

	lineage := b.lineage
	for _, n := range lineage.order {
		if n.kind != jobNode || !lineage.isOnPage(n) || !lineage.isVisible(n) || lineage.jobs[n.name].job.Deleted {
			continue
		}
		stored, err := b.readJob(v, n.name)
		if err != nil {
			return fmt.Errorf("read job %s: %w", n.name, err)
		}
		b.pageJobs[n.name] = stored
	}

	for _, n := range lineage.order {
		if n.kind != fileNode || !lineage.isOnPage(n) || !lineage.isVisible(n) {
			continue
		}
		f := lineage.files[n.name]
		if f.viaJob != "" && b.pageJobs[f.viaJob] == nil && b.otherJobs[f.viaJob] == nil {
			stored, err := b.readJob(v, f.viaJob)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return fmt.Errorf("read job %s: %w", f.viaJob, err)
			}
			b.otherJobs[f.viaJob] = stored
		}

		info := f.info
		if err := b.service.findSameContent(v, lineage.caller, n.name, &info); err != nil {
			return err
		}
		if len(info.SameAs) > 0 {
			b.sameContent[n.name] = info.SameAs
		}
	}
	return nil
}

// makeGraph makes the graph of the answer from what readPage has read.
func (b *graphBuilder) makeGraph(ctx context.Context) (*prov.Graph, error) {
	var jobs []string
	for _, n := range b.lineage.order {
		if n.kind == jobNode && b.pageJobs[n.name] != nil {
			jobs = append(jobs, n.name)
		}
	}

	var err error
	if b.full, err = b.mergeJobGraphs(ctx, jobs); err != nil {
		return nil, err
	}

	for _, d := range b.definitions {
		graph, err := prov.FromDefinition(*d, b.authority)
		if err == nil {
			err = b.full.Merge(graph)
		}
		if err != nil {
			return nil, fmt.Errorf("add definition %s: %w", d.Name, err)
		}
	}

	if err := b.selectElements(); err != nil {
		return nil, err
	}
	if err := b.removeUnselected(); err != nil {
		return nil, err
	}
	return b.full, b.addMissing(ctx, b.full)
}

// mergeJobGraphs makes one graph of everything about some jobs of the page.
func (b *graphBuilder) mergeJobGraphs(ctx context.Context, jobs []string) (*prov.Graph, error) {
	namespaces, err := prov.Namespaces(b.authority)
	if err != nil {
		return nil, err
	}
	merged, err := prov.New(namespaces...)
	if err != nil {
		return nil, err
	}

	for _, id := range jobs {
		g, err := b.makeJobGraph(ctx, b.pageJobs[id])
		if err != nil {
			return nil, err
		}
		if merged.Len() == 0 { // this saves a copy of what may be the only graph
			merged = g
		} else if err := merged.Merge(g); err != nil {
			return nil, fmt.Errorf("add job %s: %w", id, err)
		}
	}
	return merged, nil
}

// makeJobGraph makes the provenance document of a job, as far as there is room for its parts.
func (b *graphBuilder) makeJobGraph(ctx context.Context, stored *storedJob) (*prov.Graph, error) {
	limits := factLimits{
		maxMembers: b.membersLeft, withInternal: b.hasResults(stored.job.Id) && b.reserveInternal(stored),
	}
	facts, err := b.service.collectFacts(ctx, stored, limits)
	if err != nil {
		return nil, err
	}
	stored.project.Inputs = nil // the facts have them now, and the graph needs their memory
	for i := range facts.Results {
		b.membersLeft -= int64(len(facts.Results[i].Members))
		b.isIncomplete = b.isIncomplete || b.query.Members && facts.Results[i].Unlisted
	}
	return prov.FromJob(*facts, b.authority)
}

// reserveInternal reports whether the code of a job wrote provenance, and there is room for it.
func (b *graphBuilder) reserveInternal(stored *storedJob) bool {
	size, hasInternal := stored.internalSize()
	if size > b.internalLeft {
		b.isIncomplete = true
		return false
	}
	b.internalLeft -= size
	return hasInternal
}
