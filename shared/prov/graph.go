package prov

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"time"
)

// Statement is one element or relation of a PROV document.
type Statement struct {
	Kind Kind
	// ID is required for elements and optional for most relations. Specialization, Alternate and Membership have none.
	ID QName
	// Refs are the formal references, in the order given at the constants of Kind. Missing ones are zero, or left out
	// at the end.
	Refs []QName
	// Time is when the relation happened or the activity started, and End when the activity ended. The zero time means
	// "not known". Time zones are not kept.
	Time, End time.Time
	// Attrs are the free attributes. Their order has no meaning in PROV.
	Attrs []Attr
}

// Ref returns the formal reference at a position, or the zero QName.
func (st *Statement) Ref(i int) QName {
	if i >= len(st.Refs) {
		return QName{}
	}
	return st.Refs[i]
}

// Attr returns the first value of the named attribute.
func (st *Statement) Attr(name QName) (Value, bool) {
	for _, a := range st.Attrs {
		if a.Name == name {
			return a.Value, true
		}
	}
	return Value{}, false
}

// HasType reports whether t is a prov:type of the statement.
func (st *Statement) HasType(t QName) bool { return slices.Contains(st.Attrs, Attr{nameType, Name(t)}) }

// times returns the formal times in the order of the signature.
func (st *Statement) times() [2]time.Time { return [2]time.Time{st.Time, st.End} }

// Graph is a set of statements, no two of which have the same kind and id, with the bundles named in it. Make one
// with New. It is not safe for concurrent changes.
type Graph struct {
	namespaces []Namespace
	dictionary dictionary
	statements [lastKind + 1][]packed
	index      [lastKind + 1]hashIndex // of statements: by id or, if they have none, by their whole content
	bundles    []bundle
	parent     *Graph // of a bundle's graph
}

type bundle struct {
	id    QName
	graph *Graph
}

func newGraph(parent *Graph) *Graph {
	g := &Graph{parent: parent, dictionary: dictionary{kindIndex: hashIndex{}}}
	for k := range g.index {
		g.index[k] = hashIndex{}
	}
	return g
}

// New makes an empty graph. It always declares the prefixes prov, xsd and voprov. It returns ErrName if a prefix gets
// two IRIs, or the namespace of PROV another prefix than prov.
func New(namespaces ...Namespace) (*Graph, error) {
	g := newGraph(nil)
	for _, ns := range append([]Namespace{{"prov", IRIProv}, {"xsd", IRIXSD}, {"voprov", IRIVOProv}}, namespaces...) {
		if err := g.declare(ns); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// declare adds a namespace to the document that g belongs to.
func (g *Graph) declare(ns Namespace) error {
	if g.parent != nil {
		return g.parent.declare(ns)
	}
	if !ValidPrefix(ns.Prefix) || !validIRI(ns.IRI) {
		return fmt.Errorf("%w: namespace %.40q <%.200q>", ErrName, ns.Prefix, ns.IRI)
	}
	if ns.IRI == IRIProv && ns.Prefix != "prov" {
		return fmt.Errorf("%w: prefix %q for the namespace of PROV, which is prov", ErrName, ns.Prefix)
	}
	switch known := g.iri(ns.Prefix); known {
	case ns.IRI:
		return nil
	case "":
		g.namespaces = append(g.namespaces, ns)
		return nil
	default:
		return fmt.Errorf("%w: prefix %q is declared as <%s> and as <%.200s>", ErrName, ns.Prefix, known, ns.IRI)
	}
}

// iri returns the IRI of a declared prefix, or "".
func (g *Graph) iri(prefix string) string {
	for _, ns := range g.Namespaces() {
		if ns.Prefix == prefix {
			return ns.IRI
		}
	}
	return ""
}

// Namespaces lists the declared namespaces of the document. Its bundles share them.
func (g *Graph) Namespaces() []Namespace {
	if g.parent != nil {
		return g.parent.Namespaces()
	}
	return g.namespaces
}

// IRI returns the IRI that a qualified name means.
func (g *Graph) IRI(q QName) (string, error) {
	if err := g.checkDeclared(q); err != nil {
		return "", err
	}
	return g.iri(q.Prefix) + q.Local, nil
}

func (g *Graph) checkDeclared(q QName) error {
	if !q.Valid() {
		return fmt.Errorf("%w: %.100q", ErrName, q.String())
	}
	if g.iri(q.Prefix) == "" {
		return fmt.Errorf("%w: the prefix of %.100q is not declared", ErrName, q.String())
	}
	return nil
}

// Add adds a statement. If the graph has one of the same kind and id, Add merges the two: the attributes are united,
// and each statement supplies what the other leaves out. If they differ in a formal attribute, it returns
// ErrConflict. Adding a statement twice changes nothing. The graph keeps no reference to the slices of st.
func (g *Graph) Add(st Statement) error {
	n, err := g.normalize(st)
	if err != nil {
		return fmt.Errorf("adding %v(%s): %w", st.Kind, st.ID, err)
	}
	return g.insert(n)
}

func (g *Graph) insert(n *Statement) error {
	place, key, isKnown := g.locate(n)
	if !isKnown {
		g.append(n.Kind, key, g.dictionary.pack(n))
		return nil
	}
	merged := g.at(n.Kind, int(place))
	if err := mergeStatements(merged, n); err != nil {
		return fmt.Errorf("adding %v(%s): %w", n.Kind, n.ID, err)
	}
	g.statements[n.Kind][place] = g.dictionary.pack(merged)
	return nil
}

// Select replaces each statement by what choose returns for it, which is the unchanged statement, another one, or nil.
// Meanwhile g has only the statements that were chosen before. A bundle stays if hasBundle accepts its id.
func (g *Graph) Select(choose func(*Statement) *Statement, hasBundle func(QName) bool) error {
	g.bundles = slices.DeleteFunc(g.bundles, func(b bundle) bool { return !hasBundle(b.id) })

	all := g.statements
	for k := range all {
		g.statements[k] = nil
		clear(g.index[k])
	}
	for k := Entity; k <= lastKind; k++ {
		for i, p := range all[k] {
			all[k][i] = "" // two copies of a large graph would not fit into the memory of a request
			st := g.dictionary.unpack(k, p)
			if err := g.addChosen(choose(st), st, p); err != nil {
				return err
			}
		}
	}
	g.dictionary.shrink()
	return nil
}

// addChosen adds what Select has chosen for an old statement, which it need not pack again.
func (g *Graph) addChosen(chosen, old *Statement, p packed) error {
	if chosen == nil {
		return nil
	}
	if chosen == old {
		if _, key, isKnown := g.locate(old); !isKnown {
			g.append(old.Kind, key, p)
			return nil
		}
	}
	return g.Add(*chosen)
}

func (g *Graph) append(k Kind, key uint32, p packed) {
	g.index[k][key] = int32(len(g.statements[k]))
	g.statements[k] = append(g.statements[k], p)
}

// normalize checks a statement and copies it to the form in which the graph keeps statements: references without
// zeros at the end, times in UTC, attributes without repetition and grouped by name.
func (g *Graph) normalize(st Statement) (*Statement, error) {
	if !st.Kind.valid() {
		return nil, fmt.Errorf("%w: unknown kind", ErrStatement)
	}
	s := &signatures[st.Kind]
	if err := g.checkFormal(&st, s); err != nil {
		return nil, err
	}

	n := &Statement{Kind: st.Kind, ID: st.ID, Refs: slices.Clone(st.Refs)}
	for len(n.Refs) > 0 && n.Refs[len(n.Refs)-1].IsZero() {
		n.Refs = n.Refs[:len(n.Refs)-1]
	}
	if !st.Time.IsZero() {
		n.Time = st.Time.UTC().Round(0)
	}
	if !st.End.IsZero() {
		n.End = st.End.UTC().Round(0)
	}

	for _, a := range st.Attrs {
		if err := g.checkDeclared(a.Name); err != nil {
			return nil, err
		}
		if a.Name.Prefix == "prov" && formalNames[a.Name.Local] {
			return nil, fmt.Errorf("%w: %s is a formal attribute, not a free one", ErrStatement, a.Name)
		}
		if err := a.Value.validate(g.checkDeclared); err != nil {
			return nil, fmt.Errorf("attribute %s: %w", a.Name, err)
		}
	}
	n.Attrs = unionAttrs(make([]Attr, 0, len(st.Attrs)), st.Attrs)
	return n, nil
}

// checkFormal checks id, references and times of a statement against the signature of its kind.
func (g *Graph) checkFormal(st *Statement, s *signature) error {
	switch {
	case st.ID.IsZero() && st.Kind.IsElement():
		return fmt.Errorf("%w: no id", ErrStatement)
	case s.isBare && (!st.ID.IsZero() || len(st.Attrs) > 0):
		return fmt.Errorf("%w: %s has neither id nor attributes", ErrStatement, s.name)
	case len(st.Refs) > len(s.references):
		return fmt.Errorf("%w: %d references, at most %d possible", ErrStatement, len(st.Refs), len(s.references))
	}

	if !st.ID.IsZero() {
		if err := g.checkDeclared(st.ID); err != nil {
			return err
		}
	}

	for i := range s.references {
		q := st.Ref(i)
		if q.IsZero() {
			if i < s.required {
				return fmt.Errorf("%w: prov:%s is missing", ErrStatement, s.references[i].name)
			}
			continue
		}
		if err := g.checkDeclared(q); err != nil {
			return fmt.Errorf("prov:%s: %w", s.references[i].name, err)
		}
	}

	for i, t := range st.times() {
		if t.IsZero() {
			continue
		}
		if i >= len(s.times) {
			return fmt.Errorf("%w: %s does not take %d times", ErrStatement, s.name, i+1)
		}
		if !validTime(t) {
			return fmt.Errorf("%w: time outside the years 1 to 9999", ErrStatement)
		}
	}
	return nil
}

// fewAttrs is the number of attributes up to which comparing each with each is faster than a map.
const fewAttrs = 24

// unionAttrs adds the attributes that are missing, each after the last one of the same name.
func unionAttrs(attrs, more []Attr) []Attr {
	if len(attrs)+len(more) <= fewAttrs {
		for _, a := range more {
			attrs = insertAttr(attrs, a)
		}
		return attrs
	}

	order := map[QName]int{}
	seen := make(map[Attr]bool, len(attrs)+len(more))
	note := func(a Attr) bool {
		if seen[a] {
			return false
		}
		seen[a] = true
		if _, known := order[a.Name]; !known {
			order[a.Name] = len(order)
		}
		return true
	}

	for _, a := range attrs {
		note(a)
	}
	for _, a := range more {
		if note(a) {
			attrs = append(attrs, a)
		}
	}
	slices.SortStableFunc(attrs, func(a, b Attr) int { return order[a.Name] - order[b.Name] })
	return attrs
}

// insertAttr adds an attribute if it is missing, after the last one of the same name.
func insertAttr(attrs []Attr, a Attr) []Attr {
	at := len(attrs)
	for i, b := range attrs {
		if b == a {
			return attrs
		}
		if b.Name == a.Name {
			at = i + 1
		}
	}
	return slices.Insert(attrs, at, a)
}

// mergeStatements adds to old what n has in addition. If they conflict, it changes nothing and returns ErrConflict.
func mergeStatements(old, n *Statement) error {
	s := &signatures[old.Kind]
	for i := range s.references {
		if a, b := old.Ref(i), n.Ref(i); !a.IsZero() && !b.IsZero() && a != b {
			return fmt.Errorf("%w: prov:%s is %s and %s", ErrConflict, s.references[i].name, a, b)
		}
	}
	was, is := old.times(), n.times()
	for i := range s.times {
		if !was[i].IsZero() && !is[i].IsZero() && !was[i].Equal(is[i]) {
			return fmt.Errorf("%w: prov:%s is %s and %s", ErrConflict, s.times[i], formatTime(was[i]), formatTime(is[i]))
		}
	}

	for i, q := range n.Refs {
		if i == len(old.Refs) {
			old.Refs = append(old.Refs, q)
		} else if old.Refs[i].IsZero() {
			old.Refs[i] = q
		}
	}
	if old.Time.IsZero() {
		old.Time = n.Time
	}
	if old.End.IsZero() {
		old.End = n.End
	}
	old.Attrs = unionAttrs(old.Attrs, n.Attrs)
	return nil
}

// locate looks for the statement with the kind and id of st or, if st has no id, with its whole content. It returns
// the results of hashIndex.find.
func (g *Graph) locate(st *Statement) (place int32, key uint32, found bool) {
	k := st.Kind
	if !st.ID.IsZero() {
		hasID := func(i int32) bool { return g.dictionary.id(g.statements[k][i]) == st.ID }
		return g.index[k].find(maphash.Comparable(seed, st.ID), hasID)
	}
	content := canonicalBytes(st)
	hasContent := func(i int32) bool { return bytes.Equal(canonicalBytes(g.at(k, int(i))), content) }
	return g.index[k].find(maphash.Bytes(seed, content), hasContent)
}

// find returns the statement that locate finds, or nil.
func (g *Graph) find(st *Statement) *Statement {
	if place, _, found := g.locate(st); found {
		return g.at(st.Kind, int(place))
	}
	return nil
}

func (g *Graph) at(k Kind, place int) *Statement {
	return g.dictionary.unpack(k, g.statements[k][place])
}

// Get finds a statement by kind and id, and returns a copy.
func (g *Graph) Get(k Kind, id QName) (*Statement, bool) {
	if !k.valid() || id.IsZero() {
		return nil, false
	}
	st := g.find(&Statement{Kind: k, ID: id})
	return st, st != nil
}

// Statements iterates over copies of the statements of one kind, in the order in which they were added.
func (g *Graph) Statements(k Kind) iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		if !k.valid() {
			return
		}
		for i := range g.statements[k] {
			if !yield(g.at(k, i)) {
				return
			}
		}
	}
}

// All iterates over copies of all statements of g, kind after kind, without those of its bundles.
func (g *Graph) All() iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		for k := Entity; k <= lastKind; k++ {
			for i := range g.statements[k] {
				if !yield(g.at(k, i)) {
					return
				}
			}
		}
	}
}

// stream is All for the kinds from first to last, without garbage. A statement is valid only until the next one.
func (g *Graph) stream(first, last Kind) iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		st := new(Statement)
		for k := first; k <= last; k++ {
			for _, p := range g.statements[k] {
				g.dictionary.unpackInto(st, k, p)
				if !yield(st) {
					return
				}
			}
		}
	}
}

// Len returns the number of statements of g, without those of its bundles.
func (g *Graph) Len() (n int) {
	for _, list := range g.statements {
		n += len(list)
	}
	return n
}

// Bundle returns the graph of the named bundle, and creates it if necessary. A bundle cannot contain bundles (PROV-DM
// section 5.4): Bundle returns ErrStatement for one inside another.
func (g *Graph) Bundle(id QName) (*Graph, error) {
	if g.parent != nil {
		return nil, fmt.Errorf("%w: bundle %s inside a bundle", ErrStatement, id)
	}
	if err := g.checkDeclared(id); err != nil {
		return nil, fmt.Errorf("making a bundle: %w", err)
	}
	for _, b := range g.bundles {
		if b.id == id {
			return b.graph, nil
		}
	}
	inner := newGraph(g)
	g.bundles = append(g.bundles, bundle{id, inner})
	return inner, nil
}

// Bundles iterates over the bundles in the order in which they were made.
func (g *Graph) Bundles() iter.Seq2[QName, *Graph] {
	return func(yield func(QName, *Graph) bool) {
		for _, b := range g.bundles {
			if !yield(b.id, b.graph) {
				return
			}
		}
	}
}

// Merge adds the namespaces, statements and bundles of another graph. After an error a part of them may have been
// added.
func (g *Graph) Merge(other *Graph) error {
	for _, ns := range other.Namespaces() {
		if err := g.declare(ns); err != nil {
			return err
		}
	}

	for st := range other.All() {
		if err := g.Add(*st); err != nil {
			return err
		}
	}

	for id, from := range other.Bundles() {
		into, err := g.Bundle(id)
		if err != nil {
			return err
		}
		if err := into.Merge(from); err != nil {
			return fmt.Errorf("bundle %s: %w", id, err)
		}
	}
	return nil
}
