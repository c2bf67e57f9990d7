package prov

import (
	"iter"
	"slices"
	"strings"
	"time"
)

// modelView shows the statements of a document, or of one of its bundles, as a model wants them. It leaves the graph
// as it is, and derives what the graph expresses in another way.
type modelView struct {
	graph          *Graph
	model          Model
	sections       []section
	sectionByClass map[classKey]*section
	sectionByKind  [lastKind + 1]*section
	fedPrefix      string // prefix of our own vocabulary
	// sectionsByIndex has the section of each statement in graph.statements.
	sectionsByIndex [lastKind + 1][]*section

	// The rest is for the IVOA model only.
	generationTimes    map[QName]time.Time // by entity
	invalidationTimes  map[QName]time.Time // by entity
	descriptions       map[QName]QName     // by what they describe
	descriptionParents map[QName]QName     // activity descriptions, by their parts
	parameterValues    map[QName]QName     // entities, by parameter
	undescribedTypes   []string            // media types of datasets that have no description
}

func newModelView(g *Graph, m Model) *modelView {
	v := &modelView{
		graph: g, model: m, sections: sections(m), sectionByClass: map[classKey]*section{}, fedPrefix: fedPrefix(g),
	}
	for i := range v.sections {
		s := &v.sections[i]
		if s.voprovClass != "" {
			v.sectionByClass[classKey{s.kind, s.voprovClass}] = s
		} else {
			v.sectionByKind[s.kind] = s
		}
	}
	for k := range g.statements {
		v.sectionsByIndex[k] = make([]*section, len(g.statements[k]))
		for i := range g.statements[k] {
			v.sectionsByIndex[k][i] = v.sectionOf(g.at(Kind(k), i))
		}
	}
	if m == IVOA {
		v.indexRelations()
	}
	return v
}

// classKey selects the section of statements of a kind that have a class of the voprov vocabulary as prov:type.
type classKey struct {
	kind Kind
	typ  string
}

// fedPrefix returns the prefix that the graph has for our own vocabulary, or a free one.
func fedPrefix(g *Graph) string {
	for _, ns := range g.Namespaces() {
		if ns.IRI == IRIFed {
			return ns.Prefix
		}
	}
	return freePrefix(g, "fed")
}

// indexRelations collects the relations that the IVOA model shows as attributes of an entity.
func (v *modelView) indexRelations() {
	v.generationTimes, v.invalidationTimes = map[QName]time.Time{}, map[QName]time.Time{}
	v.descriptions, v.descriptionParents, v.parameterValues = map[QName]QName{}, map[QName]QName{}, map[QName]QName{}

	for k, times := range map[Kind]map[QName]time.Time{Generation: v.generationTimes, Invalidation: v.invalidationTimes} {
		for st := range v.graph.Statements(k) {
			if known := times[st.Ref(0)]; known.IsZero() && !st.Time.IsZero() {
				times[st.Ref(0)] = st.Time
			}
		}
	}

	setFirst := func(links map[QName]QName, from, to QName) {
		if _, known := links[from]; !known {
			links[from] = to
		}
	}
	for st, s := range v.stored(Influence) {
		switch s.name {
		case "isDescribedBy":
			setFirst(v.descriptions, st.Ref(0), st.Ref(1))
		case "isRelatedTo":
			setFirst(v.descriptionParents, st.Ref(1), st.Ref(0))
		case "hadReference":
			setFirst(v.parameterValues, st.Ref(0), st.Ref(1))
		}
	}

	seen := map[string]bool{}
	for st, s := range v.stored(Entity) {
		for _, media := range v.undescribedContentTypes(s, st) {
			if _, known := v.graph.Get(Entity, v.datasetID(media)); !known && !seen[media] {
				seen[media] = true
				v.undescribedTypes = append(v.undescribedTypes, media)
			}
		}
	}
}

// sectionOf returns the section that a statement belongs to.
func (v *modelView) sectionOf(st *Statement) *section {
	if v.model == IVOA {
		for i := range st.Attrs {
			if s := v.sectionByClass[classKey{st.Kind, voprovType(&st.Attrs[i])}]; s != nil {
				return s
			}
		}
		if _, dataset := st.Attr(nameContent); dataset && st.Kind == Entity {
			return v.sectionByClass[classKey{Entity, "DatasetEntity"}]
		}
	}
	return v.sectionByKind[st.Kind]
}

// voprovType returns the class of the IVOA model that an attribute asserts, or "".
func voprovType(a *Attr) string {
	if a.Name != nameType || a.Value.Type() != typeQualifiedName {
		return ""
	}
	local, _ := strings.CutPrefix(a.Value.text, "voprov:")
	return local
}

// undescribedContentTypes returns the media types of a dataset, or of the files of a role, that need a
// DatasetDescription in the IVOA model and have none in the graph.
func (v *modelView) undescribedContentTypes(s *section, st *Statement) []string {
	var found []string
	switch s.name {
	case "datasetEntity":
		if _, described := v.descriptions[st.ID]; described {
			return nil
		}
		if media, ok := st.Attr(nameContent); ok {
			found = append(found, media.text)
		}
	case "usageDescription", "generationDescription":
		for _, a := range st.Attrs {
			if a.Name == nameContent {
				found = append(found, a.Value.text)
			}
		}
	}
	return found
}

var nameContent = voprovTerm("contentType")

// datasetID returns the name of the description of datasets of a media type.
func (v *modelView) datasetID(media string) QName {
	return QName{v.fedPrefix, "dataset." + escapeLast(media)}
}

// stored iterates over the graph's statements of a kind, each with its section.
func (v *modelView) stored(k Kind) iter.Seq2[*Statement, *section] {
	return func(yield func(*Statement, *section) bool) {
		for i, s := range v.sectionsByIndex[k] {
			if !yield(v.graph.at(k, i), s) {
				return
			}
		}
	}
}

// statements is stored, followed by the statements that the model needs and the graph lacks.
func (v *modelView) statements(k Kind) iter.Seq2[*Statement, *section] {
	return func(yield func(*Statement, *section) bool) {
		for st, s := range v.stored(k) {
			if !yield(st, s) {
				return
			}
		}
		if v.model == IVOA && k == Entity {
			v.missingDescriptions(yield)
		}
		if v.model == IVOA && k == Influence {
			v.missingDescriptionRelations(yield)
		}
	}
}

// missingDescriptions yields the dataset descriptions that the graph lacks.
func (v *modelView) missingDescriptions(yield func(*Statement, *section) bool) {
	s := v.sectionByClass[classKey{Entity, "DatasetDescription"}]
	for _, media := range v.undescribedTypes {
		st := &Statement{Kind: Entity, ID: v.datasetID(media), Attrs: []Attr{
			{nameType, Name(voprovTerm(s.voprovClass))}, {nameName, String(media)}, {nameContent, String(media)}}}
		if !yield(st, s) {
			return
		}
	}
}

// missingDescriptionRelations yields the relations from datasets and roles to those descriptions.
func (v *modelView) missingDescriptionRelations(yield func(*Statement, *section) bool) {
	for st, s := range v.stored(Entity) {
		typ := typeRelated
		if s.name == "datasetEntity" {
			typ = typeDescription
		}
		for _, media := range v.undescribedContentTypes(s, st) {
			relation := &Statement{Kind: Influence, Refs: []QName{st.ID, v.datasetID(media)}, Attrs: ofType(typ)}
			if !yield(relation, v.sectionByClass[classKey{Influence, typ.Local}]) {
				return
			}
		}
	}
}

// linkTarget returns the node that a link of a statement leads to, or the zero QName.
func (v *modelView) linkTarget(kind linkKind, s *section, st *Statement) QName {
	switch kind {
	case toDescription:
		if to, ok := v.descriptions[st.ID]; ok {
			return to
		}
		if media := v.undescribedContentTypes(s, st); len(media) > 0 {
			return v.datasetID(media[0])
		}
	case toParentDescription:
		return v.descriptionParents[st.ID]
	case toParameterValue:
		return v.parameterValues[st.ID]
	case toParameter:
		if v.artefactType(st) == "Parameter" {
			return st.Ref(1)
		}
	case toConfigFile:
		if v.artefactType(st) == "ConfigFile" {
			return st.Ref(1)
		}
	}
	return QName{}
}

// artefactType returns what a configuration relation leads to: Parameter or ConfigFile.
func (v *modelView) artefactType(st *Statement) string {
	if a, ok := st.Attr(voprovTerm("artefactType")); ok {
		return a.text
	}
	if to, ok := v.graph.Get(Entity, st.Ref(1)); ok && v.sectionOf(to).name == "configFile" {
		return "ConfigFile"
	}
	return "Parameter"
}

// fieldsOf divides the attributes of a statement into the values of the fields of its section, and the rest.
func (v *modelView) fieldsOf(s *section, st *Statement) (fields [][]Value, rest []Attr) {
	attrs := placedAttrs(st)
	fields = make([][]Value, len(s.fields))
	chosen := make([]QName, len(s.fields))
	for i := range s.fields {
		chosen[i], fields[i] = s.fields[i].values(attrs)
	}

	var media []string
	if v.model == IVOA {
		media = v.undescribedContentTypes(s, st)
	}
	for i := range attrs {
		a := &attrs[i]
		if a.Name == nameContent && len(media) > 0 && (s.name != "datasetEntity" || a.Value.text == media[0]) {
			continue // the description of the dataset contains it
		}
		if !v.isShown(s, chosen, fields, a) {
			rest = append(rest, Attr{v.freeName(a.Name), a.Value})
		}
	}
	if v.model == IVOA {
		rest = v.fillFields(s, st, fields, unionAttrs(make([]Attr, 0, len(rest)), rest))
	}
	return fields, rest
}

// values returns the values of a field, and the name of the attribute that has them.
func (f *modelField) values(attrs []Attr) (QName, []Value) {
	for _, name := range f.sources {
		var values []Value
		for i := range attrs {
			if attrs[i].Name == name && (f.accepts == nil || f.accepts(attrs[i].Value)) {
				values = append(values, attrs[i].Value)
			}
		}
		switch {
		case len(values) > 1 && (f.occurs == firstOnly || f.occurs == timestamp):
			return name, values[:1]
		case len(values) > 0:
			return name, values
		}
	}
	return QName{}, nil
}

// isShown reports whether section and fields already contain the information of an attribute. This is also the case if
// an attribute of another name repeats the only value of a field.
func (v *modelView) isShown(s *section, chosen []QName, fields [][]Value, a *Attr) bool {
	if class := voprovType(a); v.model == IVOA && class != "" && class == s.voprovClass {
		return true
	}
	for i := range s.fields {
		f := &s.fields[i]
		if chosen[i] == a.Name {
			if f.occurs == firstOnly || f.occurs == timestamp {
				return fields[i][0] == a.Value
			}
			return f.accepts == nil || f.accepts(a.Value)
		}
		if len(fields[i]) != 1 || !slices.Contains(f.sources, a.Name) {
			continue
		}
		if shown := fields[i][0]; shown.text == a.Value.text && shown.Lang() == a.Value.Lang() {
			return true
		}
	}
	return false
}

// freeName returns the name of an attribute without a field. The IVOA model may not have unknown names in the voprov
// and prov namespaces, so these become names of our own vocabulary.
func (v *modelView) freeName(name QName) QName {
	if v.model != IVOA || name.Prefix != "voprov" && name.Prefix != "prov" || name == nameType || name == nameLabel {
		return name
	}
	return QName{v.fedPrefix, name.Local}
}

// fillFields fills empty fields from relations, or with a default if they are mandatory. It returns the rest without
// the attributes that it used.
func (v *modelView) fillFields(s *section, st *Statement, fields [][]Value, rest []Attr) []Attr {
	for i := range s.fields {
		f := &s.fields[i]
		switch {
		case len(fields[i]) > 0:
		case s.name == "agent" && f.name == "type":
			fields[i], rest = agentType(rest)
		case f.occurs == timestamp && f.name == "generatedAtTime":
			fields[i] = timeValue(v.generationTimes[st.ID])
		case f.occurs == timestamp:
			fields[i] = timeValue(v.invalidationTimes[st.ID])
		case f.occurs == required:
			fields[i] = []Value{v.defaultValue(f, st)}
		}
	}
	return rest
}

func timeValue(t time.Time) []Value {
	if t.IsZero() {
		return nil
	}
	return []Value{DateTime(t)}
}

// agentType moves the type of an agent, if it is one that both models know, out of its attributes.
func agentType(attrs []Attr) ([]Value, []Attr) {
	for i, a := range attrs {
		for _, typ := range agentTypes {
			if a == (Attr{nameType, Name(provTerm(typ))}) {
				return []Value{String(typ)}, slices.Delete(slices.Clone(attrs), i, i+1)
			}
		}
	}
	return nil, attrs
}

// defaultValue returns the value of a mandatory field for a statement that has none. The value of a secret parameter
// is unknown to the graph, and empty.
func (v *modelView) defaultValue(f *modelField, st *Statement) Value {
	switch f.name {
	case "name":
		if label, ok := st.Attr(nameLabel); ok {
			return label
		}
		return String(st.ID.Local)
	case "role":
		return String(st.ID.Local[strings.LastIndexByte(st.ID.Local, '.')+1:])
	case "artefactType":
		return String(v.artefactType(st))
	case "contentType":
		return String("application/octet-stream")
	case "valueType":
		return String("unicodeChar")
	}
	return String("")
}

// singleValue returns the value of a field that may have one only. The texts of several become a JSON array.
func singleValue(values []Value) Value {
	if len(values) == 1 {
		return values[0]
	}
	text := []byte{'['}
	for i, value := range values {
		if i > 0 {
			text = append(text, ',')
		}
		text = appendJSON(text, value.text)
	}
	return String(string(append(text, ']')))
}
