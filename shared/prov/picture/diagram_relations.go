package picture

import (
	"strings"

	"consort/shared/prov"
	"consort/shared/usertext"
)

// relation is a kind of edges.
type relation uint8

const (
	relGeneration relation = iota
	relUsage
	relCommunication
	relStart
	relEnd
	relInvalidation
	relDerivation
	relAttribution
	relAssociation
	relDelegation
	relInfluence
	relSpecialization
	relAlternate
	relMembership
	relPlan
	relDescribed
	relRelated
	relConfigured
	relationCount
)

// edgeStyle is how the edges of a relation look. The colours are darker than in other tools, for contrast with white.
// Relations of the same colour have different dashes.
type edgeStyle struct {
	name   string
	colour colour
	dash   []float64
}

var (
	dashed = []float64{6, 3}
	dotted = []float64{1.5, 3}
)

var edgeStyles = [relationCount]edgeStyle{
	relGeneration:     {"wasGeneratedBy", 0x006400, nil},
	relUsage:          {"used", 0x8B0000, nil},
	relCommunication:  {"wasInformedBy", 0x1F3A93, nil},
	relStart:          {"wasStartedBy", 0x1F3A93, dashed},
	relEnd:            {"wasEndedBy", 0x1F3A93, dotted},
	relInvalidation:   {"wasInvalidatedBy", red, dashed},
	relDerivation:     {"wasDerivedFrom", 0x333333, nil},
	relAttribution:    {"wasAttributedTo", 0x8A5500, dashed},
	relAssociation:    {"wasAssociatedWith", 0x8A5500, nil},
	relDelegation:     {"actedOnBehalfOf", 0x8A5500, dotted},
	relInfluence:      {"wasInfluencedBy", 0x6B6B6B, nil},
	relSpecialization: {"specializationOf", 0x7A3E9D, dashed},
	relAlternate:      {"alternateOf", 0x7A3E9D, dotted},
	relMembership:     {"hadMember", 0x7A3E9D, nil},
	relPlan:           {"plan", 0x8A5500, dotted},
	relDescribed:      {"isDescribedBy", 0xB8430F, nil},
	relRelated:        {"isRelatedTo", 0x6B6B6B, dashed},
	relConfigured:     {"wasConfiguredBy", 0x2E7D2E, dashed},
}

var relationOfKind = map[prov.Kind]relation{
	prov.Generation:     relGeneration,
	prov.Usage:          relUsage,
	prov.Communication:  relCommunication,
	prov.Start:          relStart,
	prov.End:            relEnd,
	prov.Invalidation:   relInvalidation,
	prov.Derivation:     relDerivation,
	prov.Attribution:    relAttribution,
	prov.Association:    relAssociation,
	prov.Delegation:     relDelegation,
	prov.Influence:      relInfluence,
	prov.Specialization: relSpecialization,
	prov.Alternate:      relAlternate,
	prov.Membership:     relMembership,
}

// ivoaRelations are the relations of ProvDM 1.0, by the type that they have in W3C documents.
var ivoaRelations = map[prov.QName]relation{
	voprov("DescriptionRelation"):   relDescribed,
	voprov("RelatedToRelation"):     relRelated,
	voprov("ConfigurationRelation"): relConfigured,
}

// classifyRelation returns the kind of a relation in the model of the picture, and its role or type.
func (d *diagram) classifyRelation(st *prov.Statement) (relation, string) {
	rel := relationOfKind[st.Kind]
	if d.model == ModelIVOA {
		for typ, r2 := range ivoaRelations {
			if st.Kind == prov.Influence && st.HasType(typ) {
				return r2, ""
			}
		}
	}

	for _, name := range []prov.QName{nameRole, voprov("role"), nameType} {
		v, ok := st.Attr(name)
		if !ok {
			continue
		}
		if q, isName := v.QName(); isName {
			return rel, strings.TrimSuffix(q.Local, "Relation")
		}
		return rel, cleanText(usertext.ShortenBytes(v.Text(), 80))
	}
	return rel, ""
}

// startsAtCause reports whether a relation leads from cause to effect. Only hadMember does: the job that made the
// collection is a cause of its members.
func (r relation) startsAtCause() bool { return r == relMembership }
