package prov

import "slices"

// Kind is the type of a statement: an element or a relation of PROV-DM (section 5).
type Kind uint8

// The kinds of statements, in the order in which documents list them.
const (
	Entity Kind = iota + 1
	Activity
	Agent
	Generation     // wasGeneratedBy(entity, activity, time)
	Usage          // used(activity, entity, time)
	Communication  // wasInformedBy(informed, informant)
	Start          // wasStartedBy(activity, trigger, starter, time)
	End            // wasEndedBy(activity, trigger, ender, time)
	Invalidation   // wasInvalidatedBy(entity, activity, time)
	Derivation     // wasDerivedFrom(generatedEntity, usedEntity, activity, generation, usage)
	Attribution    // wasAttributedTo(entity, agent)
	Association    // wasAssociatedWith(activity, agent, plan)
	Delegation     // actedOnBehalfOf(delegate, responsible, activity)
	Influence      // wasInfluencedBy(influencee, influencer)
	Specialization // specializationOf(specificEntity, generalEntity)
	Alternate      // alternateOf(alternate1, alternate2)
	Membership     // hadMember(collection, entity)
)

const lastKind = Membership

// reference describes one formal reference of a relation. If target is zero, it may refer to any element.
type reference struct {
	name   string
	target Kind
}

// signature describes the formal arguments of a kind. References come before times, as in PROV-N. The first required
// references are mandatory; PROV-N lets the others be left out together.
type signature struct {
	name       string
	references []reference
	times      []string
	required   int
	isBare     bool // has neither id nor attributes
}

var signatures = [lastKind + 1]signature{
	Entity:   {name: "entity"},
	Activity: {name: "activity", times: []string{"startTime", "endTime"}},
	Agent:    {name: "agent"},
	Generation: {
		name:       "wasGeneratedBy",
		references: []reference{{"entity", Entity}, {"activity", Activity}},
		times:      []string{"time"},
		required:   1,
	},
	Usage: {
		name:       "used",
		references: []reference{{"activity", Activity}, {"entity", Entity}},
		times:      []string{"time"},
		required:   1,
	},
	Communication: {
		name:       "wasInformedBy",
		references: []reference{{"informed", Activity}, {"informant", Activity}},
		required:   2,
	},
	Start: {
		name:       "wasStartedBy",
		references: []reference{{"activity", Activity}, {"trigger", Entity}, {"starter", Activity}},
		times:      []string{"time"},
		required:   1,
	},
	End: {
		name:       "wasEndedBy",
		references: []reference{{"activity", Activity}, {"trigger", Entity}, {"ender", Activity}},
		times:      []string{"time"},
		required:   1,
	},
	Invalidation: {
		name:       "wasInvalidatedBy",
		references: []reference{{"entity", Entity}, {"activity", Activity}},
		times:      []string{"time"},
		required:   1,
	},
	Derivation: {
		name: "wasDerivedFrom",
		references: []reference{{"generatedEntity", Entity}, {"usedEntity", Entity}, {"activity", Activity},
			{"generation", Generation}, {"usage", Usage}},
		required: 2,
	},
	Attribution: {
		name:       "wasAttributedTo",
		references: []reference{{"entity", Entity}, {"agent", Agent}},
		required:   2,
	},
	Association: {
		name:       "wasAssociatedWith",
		references: []reference{{"activity", Activity}, {"agent", Agent}, {"plan", Entity}},
		required:   1,
	},
	Delegation: {
		name:       "actedOnBehalfOf",
		references: []reference{{"delegate", Agent}, {"responsible", Agent}, {"activity", Activity}},
		required:   2,
	},
	Influence: {
		name:       "wasInfluencedBy",
		references: []reference{{"influencee", 0}, {"influencer", 0}},
		required:   2,
	},
	Specialization: {
		name:       "specializationOf",
		references: []reference{{"specificEntity", Entity}, {"generalEntity", Entity}},
		required:   2,
		isBare:     true,
	},
	Alternate: {
		name:       "alternateOf",
		references: []reference{{"alternate1", Entity}, {"alternate2", Entity}},
		required:   2,
		isBare:     true,
	},
	Membership: {
		name:       "hadMember",
		references: []reference{{"collection", Entity}, {"entity", Entity}},
		required:   2,
		isBare:     true,
	},
}

// kindNames finds a kind by its name in PROV-N and PROV-JSON. formalNames contains the local names in the prov
// namespace that free attributes may not have.
var kindNames, formalNames = func() (map[string]Kind, map[string]bool) {
	kinds, formal := map[string]Kind{}, map[string]bool{}
	for k := Entity; k <= lastKind; k++ {
		kinds[signatures[k].name] = k
		for _, r := range signatures[k].references {
			formal[r.name] = true
		}
		for _, t := range signatures[k].times {
			formal[t] = true
		}
	}
	return kinds, formal
}()

// String returns the name of the kind in PROV-N and PROV-JSON, such as "wasGeneratedBy".
func (k Kind) String() string {
	if !k.valid() {
		return "unknown"
	}
	return signatures[k].name
}

// IsElement reports whether k is an entity, an activity or an agent, not a relation.
func (k Kind) IsElement() bool { return k >= Entity && k <= Agent }

func (k Kind) valid() bool { return k >= Entity && k <= lastKind }

// placedName returns the name under which documents of the W3C model show an attribute of a statement of kind k.
// PROV-XML permits only five free attributes in the prov namespace, three of them only for some kinds, and prov:label
// only for strings (schema prov-core.xsd). In all formats, other attributes get the same name in the voprov
// vocabulary.
func placedName(k Kind, a *Attr) QName {
	if a.Name.Prefix != "prov" {
		return a.Name
	}
	fits := false
	switch a.Name {
	case nameType:
		fits = true
	case nameLabel:
		fits = a.Value.Type() == typeString || a.Value.Type() == typeLangString
	case nameRole:
		switch k {
		case Generation, Usage, Start, End, Invalidation, Association:
			fits = true
		}
	case nameValue:
		fits = k == Entity
	case nameLocation:
		switch k {
		case Entity, Activity, Agent, Generation, Usage, Start, End, Invalidation:
			fits = true
		}
	}
	if fits {
		return a.Name
	}
	return voprovTerm(a.Name.Local)
}

// placedAttrs returns the attributes of a statement under the names of the W3C model, grouped by name. PROV permits
// prov:value once (PROV-DM section 5.7.2.5), so further values go to voprov:value.
func placedAttrs(st *Statement) []Attr {
	valued := false
	name := func(a *Attr) QName {
		q := placedName(st.Kind, a)
		if q == nameValue {
			if valued {
				return voprovTerm(q.Local)
			}
			valued = true
		}
		return q
	}
	for i := range st.Attrs {
		q := name(&st.Attrs[i])
		if q == st.Attrs[i].Name {
			continue
		}
		attrs := append(slices.Clone(st.Attrs[:i]), Attr{q, st.Attrs[i].Value})
		for _, b := range st.Attrs[i+1:] {
			attrs = append(attrs, Attr{name(&b), b.Value})
		}
		return unionAttrs(make([]Attr, 0, len(attrs)), attrs)
	}
	return st.Attrs
}
