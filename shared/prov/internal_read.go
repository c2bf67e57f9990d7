package prov

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// InternalLimits bound the provenance that a code writes: 8 MiB, 100,000 statements with 300 attributes each, and 100
// namespaces.
func InternalLimits() Limits {
	return Limits{Bytes: 8 << 20, Statements: 100_000, Attributes: 300, Names: 100}
}

// maxName is the maximum length of a name in a code's own provenance, in bytes.
const maxName = 1000

// currentJob is the local name of the activity of the job in a code's own provenance, under any prefix (as in OPUS).
const currentJob = "current_job"

// ReadInternalProvenance reads the provenance that a code wrote about its own steps: a PROV-JSON document such as the
// Python packages prov, voprov and logprov write. The graph has one bundle, InternalProvenanceID(job), and can be
// merged into the graph of the job.
//
// The document may come from anybody, so it cannot name anything outside itself. Every id becomes int:<job>.<its
// name, escaped>, and so does every term outside the vocabularies prov, xsd and voprov. Only the activity current_job
// becomes that of the job.
//
// Namespaces may be any text, as those packages write "session:" for one. A default namespace and the statement types
// of voprov's own JSON are accepted. Literals that XML Schema would refuse become strings.
//
// Refused are documents that are not PROV-JSON, keys given twice, undeclared prefixes, prov or xsd as the prefix of
// something else, bundles, cycles of derivations, specialisations or memberships, and whatever exceeds the limits.
// The error contains the place in the document.
func ReadInternalProvenance(doc []byte, job, authority string, limits Limits) (*Graph, error) {
	g, err := readInternal(doc, job, authority, limits)
	if err != nil {
		return nil, fmt.Errorf("reading the provenance that the code wrote: %w", err)
	}
	return g, nil
}

func readInternal(doc []byte, job, authority string, limits Limits) (*Graph, error) {
	if int64(len(doc)) > limits.Bytes {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limits.Bytes)
	}
	namespaces, err := Namespaces(authority)
	if err != nil {
		return nil, err
	}
	g, err := New(append(namespaces, Namespace{internalPrefix, strings.TrimRight(authority, "/") + "/id/internal/"})...)
	if err != nil {
		return nil, err
	}
	bundle, err := g.Bundle(InternalProvenanceID(job))
	if err != nil {
		return nil, err
	}

	in := &internalReader{
		bundle: bundle, job: job, limits: limits, prefixes: map[string]string{"prov": "prov", "xsd": "xsd"},
	}
	sections, err := in.readSections(doc)
	if err != nil {
		return nil, err
	}
	if err := in.readNamespaces(sections["prefix"]); err != nil {
		return nil, fmt.Errorf("prefix: %w", err)
	}
	for _, name := range internalSectionNames {
		if err := in.readSection(name, sections[name]); err != nil {
			return nil, err
		}
	}

	if err := checkAcyclic(bundle, Derivation, Specialization, Membership); err != nil {
		return nil, err
	}
	return g, g.Add(Statement{Kind: Entity, ID: InternalProvenanceID(job), Attrs: in.bundleAttrs})
}

// internalPrefix is the prefix of the names that codes gave in their own provenance.
const internalPrefix = "int"

// internalReader reads one document into a bundle.
type internalReader struct {
	bundle *Graph
	job    string
	limits Limits
	count  int // statements so far
	// prefixes maps the prefixes of the document to those of the vocabularies, or to "" for its own names.
	prefixes    map[string]string
	bundleAttrs attrList // of the bundle's entity
}

// internalSection describes how the statements of a section are read.
type internalSection struct {
	kind Kind
	refs []string // keys of the formal references
	typ  QName    // added as prov:type, unless zero
}

// internalSections are the sections that may occur: those of PROV-JSON, and those that the Python package voprov adds
// for the classes and relations of ProvDM. internalSectionNames has them in order.
var internalSections, internalSectionNames = func() (map[string]internalSection, []string) {
	kinds, names := map[string]internalSection{}, []string{}
	put := func(name string, k internalSection) { kinds[name], names = k, append(names, name) }
	for k := Entity; k <= lastKind; k++ {
		var refs []string
		for _, r := range signatures[k].references {
			refs = append(refs, "prov:"+r.name)
		}
		put(k.String(), internalSection{kind: k, refs: refs})
	}
	for _, class := range []string{
		"activityDescription", "usageDescription", "generationDescription", "entityDescription", "datasetDescription",
		"valueDescription", "parameterDescription", "configFileDescription", "parameter", "configFile", "datasetEntity",
		"valueEntity",
	} {
		put(class, internalSection{kind: Entity, typ: voprovTerm(strings.ToUpper(class[:1]) + class[1:])})
	}
	put("isDescribedBy", internalSection{Influence, []string{"voprov:described", "voprov:descriptor"}, typeDescription})
	put("isRelatedTo", internalSection{Influence, []string{"voprov:related", "voprov:relator"}, typeRelated})
	put("wasConfiguredBy", internalSection{Influence, []string{"voprov:configured", "voprov:configurator"},
		typeConfigured})
	typeReference := voprovTerm("ReferenceRelation")
	put("hadReference", internalSection{Influence, []string{"voprov:referenced", "voprov:referrer"}, typeReference})
	return kinds, names
}()

// readSections reads the outermost object. Names can be read only when all prefixes are known, so the sections are
// kept as raw JSON.
func (in *internalReader) readSections(doc []byte) (map[string]json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(doc))
	sections := map[string]json.RawMessage{}
	err := readObject(d, func(key string) error {
		if _, known := internalSections[key]; !known && key != "prefix" {
			if key == "bundle" {
				return fmt.Errorf("%w: a code's own provenance cannot contain bundles", ErrSyntax)
			}
			return fmt.Errorf("%w: unknown statement type %.80q", ErrSyntax, key)
		}
		var raw json.RawMessage
		err := d.Decode(&raw)
		sections[key] = raw
		return syntaxError(err)
	})

	if err == nil {
		if _, extra := d.Token(); extra != io.EOF {
			err = fmt.Errorf("%w: unexpected data after the document", ErrSyntax)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("near byte %d: %w", d.InputOffset(), err)
	}
	return sections, nil
}

// readNamespaces reads the prefixes. It keeps their IRIs as text, so that the original names of the document can be
// found.
func (in *internalReader) readNamespaces(raw json.RawMessage) error {
	return eachMember(raw, func(prefix string, d *json.Decoder) error {
		iri, err := readString(d)
		if err != nil {
			return err
		}
		if len(in.bundleAttrs) >= in.limits.Names || len(prefix) > maxName || len(iri) > maxName {
			return fmt.Errorf("%w: more than %d namespaces, or %d bytes in one", ErrTooLarge, in.limits.Names, maxName)
		}
		v := vocabularyOf(prefix, iri)
		if (prefix == "prov" || prefix == "xsd") && v != prefix {
			return fmt.Errorf("%w: prefix %s for <%.200s>", ErrName, prefix, iri)
		}
		in.prefixes[prefix] = v
		in.bundleAttrs.add(fedTerm("originalNamespace"), String(prefix+" <"+iri+">"))
		return nil
	})
}

// vocabularyOf returns the prefix of the vocabulary that an IRI means, or "". The IVOA model has no agreed IRI, so
// everything called voprov that looks like it is accepted.
func vocabularyOf(prefix, iri string) string {
	switch {
	case iri == IRIProv:
		return "prov"
	case iri == IRIXSD || iri+"#" == IRIXSD:
		return "xsd"
	case iri == IRIVOProv:
		return "voprov"
	case prefix == "voprov" && (iri == "voprov:" || strings.HasPrefix(iri, "http://www.ivoa.net/documents/")):
		return "voprov"
	}
	return ""
}

// readSection reads all statements of a section.
func (in *internalReader) readSection(name string, raw json.RawMessage) error {
	k := internalSections[name]
	err := eachMember(raw, func(key string, d *json.Decoder) error {
		err := in.readInstances(&k, key, d)
		if err != nil {
			return fmt.Errorf("%.80q: %w", key, err)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s %w", name, err)
	}
	return nil
}

// readInstances reads the value under one id: a statement, or an array of statements.
func (in *internalReader) readInstances(k *internalSection, key string, d *json.Decoder) error {
	var id QName
	if !signatures[k.kind].isBare && (k.kind.IsElement() || !strings.HasPrefix(key, "_:")) {
		var err error
		if id, err = in.nodeName(key); err != nil {
			return err
		}
	}
	if id == JobID(in.job) && k.kind != Activity {
		return fmt.Errorf("%w: %s stands for the job, so it must be declared as an activity", ErrConflict, currentJob)
	}

	return readEach(d, func(t json.Token) error {
		if t != json.Delim('{') {
			return fmt.Errorf("%w: a statement must be an object", ErrSyntax)
		}
		return in.readStatement(k, id, d)
	})
}

// readEach reads one value, or an array of values. It passes the first token of each to visit.
func readEach(d *json.Decoder, visit func(json.Token) error) error {
	t, err := d.Token()
	if err != nil {
		return syntaxError(err)
	}
	if t != json.Delim('[') {
		return visit(t)
	}
	for d.More() {
		if t, err = d.Token(); err != nil {
			return syntaxError(err)
		}
		if err := visit(t); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return syntaxError(err)
}

// readStatement reads the members of a statement, after its opening brace, and adds it.
func (in *internalReader) readStatement(k *internalSection, id QName, d *json.Decoder) error {
	st := Statement{Kind: k.kind, ID: id, Refs: make([]QName, len(k.refs))}
	var attrs attrList
	if !k.typ.IsZero() {
		attrs.addTypes(k.typ)
	}

	var moreMembers []QName // one membership may list several members of a collection
	setReference := func(i int, q QName) error {
		switch {
		case st.Refs[i].IsZero():
			st.Refs[i] = q
			return nil
		case k.kind == Membership && i == 1:
			moreMembers = append(moreMembers, q)
			return in.checkRoom(len(moreMembers))
		}
		return fmt.Errorf("%w: %s has several values", ErrSyntax, k.refs[i])
	}

	err := readMembers(d, func(key string) error {
		if i := slices.Index(k.refs, key); i >= 0 {
			return in.readRefs(d, func(q QName) error { return setReference(i, q) })
		}
		for i, name := range signatures[k.kind].times {
			if key == "prov:"+name {
				return readTime(d, []*time.Time{&st.Time, &st.End}[i])
			}
		}
		if err := in.readAttribute(&attrs, key, d); err != nil {
			return fmt.Errorf("%.80q: %w", key, err)
		}
		return nil
	})
	if err != nil {
		return err
	}

	st.Attrs = attrs
	if err := in.add(st); err != nil {
		return err
	}
	for _, q := range moreMembers {
		if err := in.add(Statement{Kind: st.Kind, Refs: []QName{st.Refs[0], q}}); err != nil {
			return err
		}
	}
	return nil
}

func readTime(d *json.Decoder, into *time.Time) error {
	text, err := readString(d)
	if err != nil {
		return err
	}
	*into, err = parseTime(text)
	return err
}

// checkRoom checks that so many more statements stay within the limit.
func (in *internalReader) checkRoom(more int) error {
	if in.count+more > in.limits.Statements {
		return fmt.Errorf("%w: more than %d statements", ErrTooLarge, in.limits.Statements)
	}
	return nil
}

// add counts a statement and adds it.
func (in *internalReader) add(st Statement) error {
	if err := in.checkRoom(1); err != nil {
		return err
	}
	in.count++
	if err := in.bundle.Add(st); err != nil || st.ID.IsZero() {
		return err
	}
	// Add merges statements of one id, so the limit is for all of them together.
	if merged, _ := in.bundle.Get(st.Kind, st.ID); len(merged.Attrs) > in.limits.Attributes {
		return fmt.Errorf("%w: more than %d attributes", ErrTooLarge, in.limits.Attributes)
	}
	return nil
}

func (in *internalReader) readRefs(d *json.Decoder, visit func(QName) error) error {
	return readEach(d, func(t json.Token) error {
		text, ok := t.(string)
		if !ok {
			return fmt.Errorf("%w: a reference must be a string", ErrSyntax)
		}
		q, err := in.nodeName(text)
		if err != nil {
			return err
		}
		return visit(q)
	})
}

// split divides a name into the vocabulary that its prefix means, or "", and the local name.
func (in *internalReader) split(text string) (vocabulary, local string, err error) {
	if len(text) > maxName {
		return "", "", fmt.Errorf("%w: a name of more than %d bytes", ErrTooLarge, maxName)
	}
	prefix, local, prefixed := strings.Cut(text, ":")
	if !prefixed {
		prefix, local = "default", text
	}
	vocabulary, declared := in.prefixes[prefix]
	if prefixed && !declared && prefix != "_" {
		return "", "", fmt.Errorf("%w: the prefix of %.80q is not declared", ErrName, text)
	}
	return vocabulary, local, nil
}

// nodeName converts the name of a node.
func (in *internalReader) nodeName(text string) (QName, error) {
	_, local, err := in.split(text)
	if err != nil {
		return QName{}, err
	}
	if local == currentJob {
		return JobID(in.job), nil
	}
	return in.ownName(text), nil
}

// ownName converts a name of the document to one that no other job uses.
func (in *internalReader) ownName(text string) QName {
	return QName{internalPrefix, joinDots(escapeFirst(in.job), escapeLast(text))}
}

// termName converts a name that may belong to a vocabulary.
func (in *internalReader) termName(text string) (QName, error) {
	v, local, err := in.split(text)
	if err == nil && v != "" && ValidLocal(local) {
		return QName{v, local}, nil
	}
	if err != nil {
		return QName{}, err
	}
	return in.nodeName(text)
}

// attributeName converts the name of an attribute. Free attributes may have only five names of the prov vocabulary.
// Others become names of the IVOA model, if it has them, or names of the document.
func (in *internalReader) attributeName(text string) (QName, error) {
	name, err := in.termName(text)
	if err != nil || name.Prefix != "prov" {
		return name, err
	}
	switch name.Local {
	case "type", "label", "role", "value", "location":
		return name, nil
	case "name", "generatedAtTime", "invalidatedAtTime":
		return voprovTerm(name.Local), nil
	}
	return in.ownName(text), nil
}

// readAttribute adds the value or the values of an attribute to attrs.
func (in *internalReader) readAttribute(attrs *attrList, key string, d *json.Decoder) error {
	name, err := in.attributeName(key)
	if err != nil {
		return err
	}
	return readEach(d, func(t json.Token) error {
		if len(*attrs) >= in.limits.Attributes {
			return fmt.Errorf("%w: more than %d attributes", ErrTooLarge, in.limits.Attributes)
		}
		v, err := in.readValue(t, d)
		if err != nil {
			return err
		}
		attrs.add(in.adaptAttribute(*attrs, name, v))
		return nil
	})
}

// adaptAttribute changes an attribute so that all serialisations accept it.
func (in *internalReader) adaptAttribute(attrs attrList, name QName, v Value) (QName, Value) {
	switch name {
	case nameLabel:
		if v.Lang() == "" {
			v = String(v.text)
		}
	case nameValue: // PROV-XML permits it once
		for _, a := range attrs {
			if a.Name == nameValue {
				return voprovTerm("value"), v
			}
		}
	case nameType: // some tools write classes as strings
		if local, found := strings.CutPrefix(v.text, "voprov:"); found && v.Type() == typeString && ValidLocal(local) {
			v = Name(voprovTerm(local))
		}
	}
	return name, v
}

// readValue reads the value that begins with token t.
func (in *internalReader) readValue(t json.Token, d *json.Decoder) (Value, error) {
	switch t := t.(type) {
	case string:
		return String(t), nil
	case bool:
		return Boolean(t), nil
	case json.Number:
		return numberValue(t)
	case json.Delim:
		if t == '{' {
			return in.readLiteral(d)
		}
	}
	return Value{}, fmt.Errorf("%w: a value must be a string, number, boolean or typed literal", ErrSyntax)
}

// readLiteral reads {"$": text, "type": datatype} or {"$": text, "lang": tag}, after the opening brace.
func (in *internalReader) readLiteral(d *json.Decoder) (Value, error) {
	m := map[string]any{}
	err := readMembers(d, func(key string) error {
		t, err := d.Token()
		if err != nil {
			return syntaxError(err)
		}
		if _, compound := t.(json.Delim); compound {
			return fmt.Errorf("%w: %.40q of a typed literal must be a simple value", ErrSyntax, key)
		}
		m[key] = t
		return nil
	})
	if err != nil {
		return Value{}, err
	}

	v, err := typedText(m)
	if err != nil {
		return Value{}, err
	}
	if v.Type().IsZero() { // the datatype has a prefix of the document
		typ, err := in.termName(m["type"].(string))
		if err != nil {
			return Value{}, err
		}
		v = Typed(v.text, typ)
	}
	return in.checkDatatype(v)
}

// typedText reads a literal. If it has a datatype, the type of the returned value is zero, and the caller must set
// it.
func typedText(m map[string]any) (Value, error) {
	datatype, typed := m["type"]
	delete(m, "type")
	if n, ok := m["$"].(json.Number); ok && typed {
		m["$"] = n.String() // with all its digits
	}
	v, err := typedValue(m)
	if err != nil || !typed {
		return v, err
	}
	m["type"] = datatype
	if s, ok := datatype.(string); !ok || s == "" || v.Lang() != "" {
		return Value{}, fmt.Errorf("%w: typed literal with invalid datatype", ErrSyntax)
	}
	return Value{text: v.text}, nil
}

// checkDatatype returns a literal whose text has the form of its datatype. Any other literal becomes a string.
func (in *internalReader) checkDatatype(v Value) (Value, error) {
	switch v.Type() {
	case typeQualifiedName, xsdTerm("QName"):
		q, err := in.termName(v.text)
		return Name(q), err
	case typeString, typeLangString:
		return v, nil
	}
	if !xsdValid(v.text, v.Type()) {
		return String(v.text), nil
	}
	return v, nil
}
