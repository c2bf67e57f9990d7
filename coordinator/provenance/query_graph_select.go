package provenance

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/prov"
)

// selectElements selects the elements of the answer: the nodes that the traversal found, and what describes them.
func (b *graphBuilder) selectElements() error {
	b.selected = map[prov.QName]bool{}

	lineage := b.lineage
	for _, n := range lineage.order {
		if lineage.isOnPage(n) && lineage.isVisible(n) {
			b.selected[n.qname()] = true
		}
	}

	if err := b.selectStarts(); err != nil {
		return err
	}
	if b.query.Depth == 0 {
		return nil
	}

	for _, d := range b.definitions {
		b.selected[prov.DefinitionID(d.Name, d.Version)] = true
	}
	for st := range b.full.Statements(prov.Activity) {
		if b.wantsActivity(st.ID) {
			b.selected[st.ID] = true
		}
	}
	for st := range b.full.Statements(prov.Entity) {
		if b.wantsEntity(st.ID) {
			b.selected[st.ID] = true
		}
	}
	b.selectRelated()
	return nil
}

// selectStarts selects the start nodes, even if the options of the query exclude their kind. With depth 0 a start
// node can be a part of a job, which then is in the answer without the job.
func (b *graphBuilder) selectStarts() error {
	for _, start := range b.starts {
		if b.query.Depth == 0 {
			delete(b.selected, start.qname())
		}
	}
	for _, start := range b.starts {
		isNode := start.id == start.qname() && (start.kind != jobNode || b.lineage.jobs[start.name] != nil)
		found := !b.isFirstPage || isNode
		for k := prov.Entity; !found && k <= prov.Membership; k++ {
			_, found = b.full.Get(k, start.id)
		}
		if !found {
			return fmt.Errorf("%w: nothing has the id %.100q", ErrNotFound, start.id)
		}
		b.selected[start.id] = true
	}
	return nil
}

// isPartOfPageJob reports whether a local name begins with the id of a job whose full document is present.
func (b *graphBuilder) isPartOfPageJob(local string) bool {
	job, _, _ := strings.Cut(local, ".")
	return b.pageJobs[job] != nil
}

// wantsActivity decides on activities that are not jobs: attempts and transfers.
func (b *graphBuilder) wantsActivity(id prov.QName) bool {
	return b.query.Steps && id.Prefix == "job" && b.isPartOfPageJob(id.Local)
}

// wantsEntity decides on entities that are not files of the traversal: configuration, copies at sites, and
// descriptions.
func (b *graphBuilder) wantsEntity(id prov.QName) bool {
	switch id.Prefix {
	case "job":
		return b.query.Configuration && b.isPartOfPageJob(id.Local)
	case "ent":
		_, rest, _ := strings.Cut(id.Local, ".")
		return b.query.Steps && strings.HasPrefix(rest, "in.") && b.isPartOfPageJob(id.Local)
	case "jdl":
		n, ok := nodeOf(id)
		return ok && (b.query.Descriptions == 2 || b.query.Descriptions == 1 && n.name == id.Local)
	}
	return false
}

// selectRelated selects elements because of their relation to selected ones: logs and other results, members of
// collections, content, software, and agents.
func (b *graphBuilder) selectRelated() {
	for st := range b.full.Statements(prov.Generation) {
		if j := b.lineage.jobs[st.Ref(1).Local]; j != nil && j.hasResults {
			b.selectWith(st.Ref(1), st.Ref(0))
		}
	}

	if b.query.Members {
		for st := range b.full.Statements(prov.Membership) {
			b.selectWith(st.Ref(0), st.Ref(1))
		}
	}

	for st := range b.full.Statements(prov.Specialization) {
		if b.query.Same {
			b.selectWith(st.Ref(0), st.Ref(1))
		}
	}

	for st := range b.full.Statements(prov.Influence) {
		to := st.Ref(1)
		if _, isRetraction := parseRetraction(to.Local); isRetraction || to.Prefix != "jdl" && to.Prefix != "job" {
			b.selectWith(st.Ref(0), to)
		}
	}

	for st := range b.full.Statements(prov.Invalidation) {
		b.selectWith(st.Ref(0), st.Ref(1))
	}

	if !b.query.Agents {
		return
	}
	for _, k := range []prov.Kind{prov.Association, prov.Attribution, prov.Delegation} {
		for st := range b.full.Statements(k) {
			b.selectWith(st.Ref(0), st.Ref(1))
		}
	}
}

// selectWith selects an element if another one, to which it is related, is selected.
func (b *graphBuilder) selectWith(selected, related prov.QName) {
	if b.selected[selected] && !related.IsZero() {
		b.selected[related] = true
	}
}

// removeUnselected keeps only the selected elements of the full graph, with their relations and their bundles.
func (b *graphBuilder) removeUnselected() error {
	choose := func(st *prov.Statement) *prov.Statement {
		switch {
		case !st.Kind.IsElement():
			return b.removeMissingRefs(b.full, st)
		case b.selected[st.ID]:
			return st
		}
		return nil
	}
	err := b.full.Select(choose, func(id prov.QName) bool { return b.selected[id] })
	b.selected = nil
	return err
}

// removeMissingRefs returns a relation without its references to elements that are not in the answer. It
// returns nil if the relation needs one of them.
func (b *graphBuilder) removeMissingRefs(answer *prov.Graph, st *prov.Statement) *prov.Statement {
	c := *st
	c.Refs = make([]prov.QName, len(st.Refs))
	for i, q := range st.Refs {
		switch {
		case q.IsZero():
		case i >= 3: // the generation and the usage of a derivation are relations
			kind := prov.Generation
			if i == 4 {
				kind = prov.Usage
			}
			if _, ok := answer.Get(kind, q); ok {
				c.Refs[i] = q
			}
		case b.selected[q]:
			c.Refs[i] = q
		case i == 0, i == 1 && st.Kind != prov.Invalidation: // the relation needs both ends
			return nil
		}
	}
	if slices.Equal(c.Refs, st.Refs) {
		return st
	}
	return &c
}
