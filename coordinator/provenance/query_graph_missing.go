package provenance

import (
	"context"

	"consort/coordinator/state"
	"consort/shared/prov"
)

// Terms for what only the answers to queries have, not the documents of jobs.
var (
	typeRedacted  = prov.QName{Prefix: "fed", Local: "Redacted"}
	typeJob       = prov.QName{Prefix: "fed", Local: "Job"}
	typeContent   = prov.QName{Prefix: "fed", Local: "Content"}
	typeSoftware  = prov.QName{Prefix: "fed", Local: "Software"}
	nameDeleted   = prov.QName{Prefix: "fed", Local: "deleted"}
	nameSHA256    = prov.QName{Prefix: "fed", Local: "sha256"}
	nameSameAs    = prov.QName{Prefix: "fed", Local: "sameContentAs"}
	provType      = prov.QName{Prefix: "prov", Local: "type"}
	provRole      = prov.QName{Prefix: "prov", Local: "role"}
	provLabel     = prov.QName{Prefix: "prov", Local: "label"}
	uwsPhase      = prov.QName{Prefix: "uws", Local: "phase"}
	voprovDataset = prov.QName{Prefix: "voprov", Local: "DatasetEntity"}
	voprovName    = prov.QName{Prefix: "voprov", Local: "name"}
	voprovVersion = prov.QName{Prefix: "voprov", Local: "version"}
	softwareAgent = prov.QName{Prefix: "prov", Local: "SoftwareAgent"}
)

// addMissing adds what the full graph lacks: redacted nodes with their relations, deleted jobs, files that only jobs
// of other pages describe, and the nodes of common content.
func (b *graphBuilder) addMissing(ctx context.Context, answer *prov.Graph) error {
	lineage := b.lineage
	for _, n := range lineage.order {
		if !lineage.isOnPage(n) {
			continue
		}
		if err := b.addMissingNode(ctx, answer, n); err != nil {
			return err
		}
	}

	for _, e := range lineage.edges {
		if !lineage.isOnPage(e.from) || !lineage.isOnPage(e.to) {
			continue
		}
		if err := b.addMissingRelation(answer, e); err != nil {
			return err
		}
	}
	return b.addMissingStarts(answer)
}

func (b *graphBuilder) addMissingNode(ctx context.Context, answer *prov.Graph, n node) error {
	lineage := b.lineage
	kind := prov.Entity
	if n.kind == jobNode {
		kind = prov.Activity
	}

	id := lineage.idFor(n)

	switch {
	case !lineage.isVisible(n):
		return answer.Add(prov.Statement{
			Kind: kind, ID: id, Attrs: []prov.Attr{{Name: provType, Value: prov.Name(typeRedacted)}},
		})
	case n.kind == fileNode:
		return b.addFile(ctx, answer, n, id)
	case b.pageJobs[n.name] == nil:
		return answer.Add(jobSummary(id, lineage.jobs[n.name].job))
	}
	return nil
}

// jobSummary describes a deleted job, or one for whose document there was no room.
func jobSummary(id prov.QName, job *state.Job) prov.Statement {
	st := prov.Statement{Kind: prov.Activity, ID: id, Time: state.Time(job.StartedUs), End: state.Time(job.EndedUs), Attrs: []prov.Attr{
		{Name: provType, Value: prov.Name(typeJob)},
		{Name: provLabel, Value: prov.String(job.Definition + " " + job.Id)},
		{Name: uwsPhase, Value: prov.String(job.Phase)},
	}}
	if job.Deleted {
		st.Attrs = append(st.Attrs, prov.Attr{Name: nameDeleted, Value: prov.Boolean(true)})
	}
	return st
}

// addFile adds a file, with the description that another job has of it, and its SameAs.
func (b *graphBuilder) addFile(ctx context.Context, answer *prov.Graph, n node, id prov.QName) error {
	f := b.lineage.files[n.name]
	if _, ok := answer.Get(prov.Entity, id); !ok {
		st := &prov.Statement{
			Kind: prov.Entity, ID: id, Attrs: []prov.Attr{{Name: provType, Value: prov.Name(voprovDataset)}},
		}
		if stored := b.otherJobs[f.viaJob]; stored != nil {
			if b.otherGraphs[f.viaJob] == nil {
				g, err := b.makeJobGraph(ctx, stored)
				if err != nil {
					return err
				}
				b.otherGraphs[f.viaJob] = g
			}
			if found, ok := b.otherGraphs[f.viaJob].Get(prov.Entity, id); ok {
				st = found
			}
		}
		if err := answer.Add(*st); err != nil {
			return err
		}
	}

	for _, other := range b.sameContent[n.name] {
		q, err := prov.ParseQName(other)
		if err != nil {
			return err
		}
		if err := answer.Add(prov.Statement{Kind: prov.Entity, ID: id, Attrs: []prov.Attr{{Name: nameSameAs, Value: prov.Name(q)}}}); err != nil {
			return err
		}
	}
	return nil
}

// addMissingRelation adds a relation of the traversal, unless a document of the page has it.
func (b *graphBuilder) addMissingRelation(answer *prov.Graph, e edge) error {
	lineage := b.lineage
	from, to := lineage.idFor(e.from), lineage.idFor(e.to)
	switch e.relation {
	case Used:
		if b.lacksProjectUse(e) {
			role := []prov.Attr{{Name: provRole, Value: prov.String(e.role)}}
			return answer.Add(prov.Statement{Kind: prov.Usage, Refs: []prov.QName{from, to}, Attrs: role})
		}
		if b.pageJobs[e.from.name] == nil {
			return answer.Add(prov.Statement{Kind: prov.Usage, Refs: []prov.QName{from, to}})
		}
	case GeneratedBy:
		if b.pageJobs[e.to.name] == nil {
			return answer.Add(prov.Statement{Kind: prov.Generation, Refs: []prov.QName{from, to}})
		}
	case MemberOf:
		return answer.Add(prov.Statement{Kind: prov.Membership, Refs: []prov.QName{from, to}})
	case CachedFrom:
		if b.pageJobs[e.from.name] == nil || !lineage.isVisible(e.to) {
			return answer.Add(prov.Statement{Kind: prov.Communication, Refs: []prov.QName{from, to}})
		}
	case SameContent:
		if err := b.linkToContent(answer, lineage.files[e.from.name].info.SHA256, from); err != nil {
			return err
		}
		return b.linkToContent(answer, lineage.files[e.from.name].info.SHA256, to)
	}
	return nil
}

// lacksProjectUse reports whether a search has found that a script may have read a file, although the job is too old to
// have its project in its document.
func (b *graphBuilder) lacksProjectUse(e edge) bool {
	stored := b.pageJobs[e.from.name]
	_, _, isOfProject := prov.ParseProjectFileID(e.to.name)
	return isOfProject && (stored == nil || !stored.project.isRecorded)
}

// linkToContent adds the node of a content, and relates an entity to it. The entity may be zero.
func (b *graphBuilder) linkToContent(answer *prov.Graph, sha string, entity prov.QName) error {
	id := prov.ContentID(sha)
	err := answer.Add(prov.Statement{Kind: prov.Entity, ID: id, Attrs: []prov.Attr{
		{Name: provType, Value: prov.Name(typeContent)}, {Name: nameSHA256, Value: prov.String(sha)}}})
	if err != nil || entity.IsZero() {
		return err
	}
	return answer.Add(prov.Statement{Kind: prov.Specialization, Refs: []prov.QName{entity, id}})
}

// addMissingStarts adds the start nodes that are neither jobs nor files, if no document describes them.
func (b *graphBuilder) addMissingStarts(answer *prov.Graph) error {
	for _, start := range b.starts {
		var err error
		switch start.kind {
		case contentNode:
			err = b.addContentStart(answer, start.name)
		case agentNode:
			if _, ok := answer.Get(prov.Agent, start.id); !ok {
				err = answer.Add(b.agentStatement(start.node))
			}
		case softwareNode:
			if _, ok := answer.Get(prov.Entity, start.id); !ok {
				err = answer.Add(softwareStatement(start.node))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addContentStart adds the node of a content, related to all files of the page that have it.
func (b *graphBuilder) addContentStart(answer *prov.Graph, sha string) error {
	if err := b.linkToContent(answer, sha, prov.QName{}); err != nil {
		return err
	}
	for _, n := range b.lineage.order {
		if n.kind != fileNode || !b.lineage.isOnPage(n) || !b.lineage.isVisible(n) ||
			b.lineage.files[n.name].info.SHA256 != sha {
			continue
		}
		if err := b.linkToContent(answer, sha, n.qname()); err != nil {
			return err
		}
	}
	return nil
}

// agentStatement describes an agent by its name only.
func (b *graphBuilder) agentStatement(n node) prov.Statement {
	st := prov.Statement{Kind: prov.Agent, ID: n.qname()}
	if n == coordinatorAgent {
		st.Attrs = []prov.Attr{
			{Name: provType, Value: prov.Name(softwareAgent)}, {Name: voprovName, Value: prov.String("consort")},
		}
	} else if _, values, ok := searchKeyOf(n); ok {
		st.Attrs = []prov.Attr{{Name: voprovName, Value: prov.String(values[0])}}
	}
	return st
}

// softwareStatement describes a program by its name and version only.
func softwareStatement(n node) prov.Statement {
	name, version, _ := prov.ParseSoftwareID(n.name)
	return prov.Statement{Kind: prov.Entity, ID: n.qname(), Attrs: []prov.Attr{
		{Name: provType, Value: prov.Name(typeSoftware)}, {Name: provLabel, Value: prov.String(name + " " + version)},
		{Name: voprovName, Value: prov.String(name)}, {Name: voprovVersion, Value: prov.String(version)},
	}}
}
