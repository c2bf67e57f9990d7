package provenance

import (
	"context"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// TableFilters are the names of the filters of Table.
var TableFilters = []string{"job", "definition", "version", "image", "software", "parameter", "value", "site", "owner"}

// MaxTableJobs is the largest number of jobs on one page of a table.
const MaxTableJobs = 100

// Table returns the graph for one page of a table. The table is one of prov.Tables, in either model. The graph has the
// full documents of at most limit ended jobs that p may read, the newest first. Without a filter, these are the jobs of
// p. The error for an unknown table or filter is an *InvalidError.
func (s *Service) Table(
	ctx context.Context, p auth.Principal, name string, filter map[string]string, cursor string, limit int,
) (*Answer, error) {
	if err := checkTable(name, filter); err != nil {
		return nil, err
	}

	authority, err := s.readAuthority()
	if err != nil {
		return nil, err
	}

	var b *graphBuilder
	var jobs []string
	answer := new(Answer)
	memory := newSearchMemory(ctx)
	defer memory.release()
	err = memory.run(func() error {
		try := newGraphBuilder(s, Query{Members: true}, memory)
		try.lineage.caller = p
		try.authority = authority
		var err error
		if jobs, answer.Next, err = try.readTableJobs(ctx, filter, cursor, limit); err == nil {
			b = try
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, id := range jobs {
		answer.Focus = append(answer.Focus, prov.JobID(id))
	}
	answer.Truncated = answer.Next != ""
	return b.build(ctx, answer, func(ctx context.Context) (*prov.Graph, error) {
		return b.mergeJobGraphs(ctx, jobs)
	})
}

// readTableJobs reads the jobs of one page of a table. next is the cursor of the next page.
func (b *graphBuilder) readTableJobs(
	ctx context.Context, filter map[string]string, cursor string, limit int,
) (jobs []string, next string, err error) {
	s, p := b.service, b.lineage.caller
	readJob := func(v *state.View, id string) error {
		stored, err := b.readJob(v, id)
		if err == nil && stored != nil {
			b.pageJobs[id], jobs = stored, append(jobs, id)
		}
		return err
	}

	if id := filter["job"]; id != "" {
		err = s.view(ctx, func(v *state.View) error {
			t, err := s.findJob(v, p, "job", id)
			if err != nil {
				return err
			}
			return readJob(v, t.name)
		})
	} else {
		f := JobFilter{
			Definition: filter["definition"], Version: filter["version"],
			Image: filter["image"], Software: filter["software"],
			Parameter: filter["parameter"], Value: filter["value"], Site: filter["site"], Owner: filter["owner"],
		}
		if len(filter) == 0 {
			f.Owner = ownerName(p)
		}
		err = s.forEachJob(ctx, p, f, cursor, limitOrMax(limit, MaxTableJobs), &next,
			func(v *state.View, j *state.Job) error { return readJob(v, j.Id) })
	}
	return jobs, next, err
}

// checkTable returns an error if the table or a filter is unknown.
func checkTable(name string, filter map[string]string) error {
	var tables []string
	for _, m := range []prov.Model{prov.W3C, prov.IVOA} {
		for _, t := range prov.Tables(m) {
			if !slices.Contains(tables, t.Name) {
				tables = append(tables, t.Name)
			}
		}
	}
	if !slices.Contains(tables, name) {
		return &InvalidError{Parameter: "table", Value: name, Problem: "is not a table", Allowed: tables}
	}
	for key := range filter {
		if !slices.Contains(TableFilters, key) {
			return &InvalidError{Parameter: "filter", Value: key, Problem: "is not a filter", Allowed: TableFilters}
		}
	}
	return nil
}

// ownerName returns the name of p in the filter owner.
func ownerName(p auth.Principal) string {
	if p.Owner() == "" {
		return anonymous
	}
	return p.Owner()
}
