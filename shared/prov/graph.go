package prov

import (
	"crypto/sha256"
	"fmt"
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
	statements [lastKind + 1][]*Statement // they never change, so graphs can share them
	index      map[key]int32              // places among the statements of their kind
	bundles    []bundle
	parent     *Graph // of a bundle's graph
}

type bundle struct {
	id    QName
	graph *Graph
}

// New makes an empty graph. It always declares the prefixes prov, xsd and voprov. It returns ErrName if a prefix gets
// two IRIs, or the namespace of PROV another prefix than prov.
func New(namespaces ...Namespace) (*Graph, error) {
	g := &Graph{index: map[key]int32{}}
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

// Share is Add for a statement that another graph has returned. It needs no memory for a copy.
func (g *Graph) Share(st *Statement) error {
	if _, err := g.normalize(*st); err != nil { // g may lack a prefix
		return fmt.Errorf("adding %v(%s): %w", st.Kind, st.ID, err)
	}
	return g.insert(st)
}

func (g *Graph) insert(n *Statement) error {
	k, list := statementKey(n), g.statements[n.Kind]
	place, isKnown := g.index[k]
	if !isKnown {
		g.index[k], g.statements[n.Kind] = int32(len(list)), append(list, n)
		return nil
	}
	merged := *list[place]
	merged.Refs, merged.Attrs = slices.Clone(merged.Refs), slices.Clone(merged.Attrs)
	if err := mergeStatements(&merged, n); err != nil {
		return fmt.Errorf("adding %v(%s): %w", n.Kind, n.ID, err)
	}
	list[place] = &merged
	return nil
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

// key is the beginning of a SHA-256, because the text that identifies a statement needs as much memory as its ids.
type key [16]byte

func keyOf(text []byte) key {
	sum := sha256.Sum256(text)
	return key(sum[:])
}

// statementKey identifies a statement in its graph: by kind and id or, if it has no id, by its whole content.
func statementKey(st *Statement) key {
	if st.ID.IsZero() {
		return keyOf(canonicalBytes(st))
	}
	return identityKey(st.Kind, st.ID)
}

func identityKey(k Kind, id QName) key {
	text := append(make([]byte, 0, 128), byte(k))
	return keyOf(append(append(append(text, id.Prefix...), ':'), id.Local...))
}

// find returns the statement of a kind with a key, or nil.
func (g *Graph) find(kind Kind, k key) *Statement {
	if place, isKnown := g.index[k]; isKnown {
		return g.statements[kind][place]
	}
	return nil
}

// Get finds a statement by kind and id. The caller must not change it.
func (g *Graph) Get(k Kind, id QName) (*Statement, bool) {
	st := g.find(k, identityKey(k, id))
	return st, st != nil
}

// Statements iterates over the statements of one kind in the order in which they were added. The caller must not
// change them.
func (g *Graph) Statements(k Kind) iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		if !k.valid() {
			return
		}
		for _, st := range g.statements[k] {
			if !yield(st) {
				return
			}
		}
	}
}

// All iterates over all statements of g, kind after kind, without those of its bundles. The caller must not change
// them.
func (g *Graph) All() iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		for k := Entity; k <= lastKind; k++ {
			for _, st := range g.statements[k] {
				if !yield(st) {
					return
				}
			}
		}
	}
}

// Len returns the number of statements of g, without those of its bundles.
func (g *Graph) Len() int { return len(g.index) }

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
	inner := &Graph{index: map[key]int32{}, parent: g}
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
		if err := g.Share(st); err != nil {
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
