package prov

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
)

// canonicalBytes encodes a statement so that equal statements have equal bytes: with sorted attributes, and the
// length before each text.
func canonicalBytes(st *Statement) []byte {
	out := []byte{byte(st.Kind)}
	text := func(s string) {
		out = binary.AppendUvarint(out, uint64(len(s)))
		out = append(out, s...)
	}
	text(st.ID.String())
	for i := range signatures[st.Kind].references {
		text(st.Ref(i).String())
	}
	for i := range signatures[st.Kind].times {
		if t := st.times()[i]; t.IsZero() {
			text("")
		} else {
			text(formatTime(t))
		}
	}
	attrs := st.Attrs
	if !slices.IsSortedFunc(attrs, compareAttrs) {
		attrs = slices.SortedFunc(slices.Values(attrs), compareAttrs)
	}
	for _, a := range attrs {
		text(a.Name.String())
		text(a.Value.Type().String())
		text(a.Value.Lang())
		text(a.Value.text)
	}
	return out
}

func compareAttrs(a, b Attr) int {
	return cmp.Or(
		compareNames(a.Name, b.Name),
		strings.Compare(a.Value.text, b.Value.text),
		compareNames(a.Value.Type(), b.Value.Type()),
		strings.Compare(a.Value.Lang(), b.Value.Lang()))
}

func compareNames(a, b QName) int {
	return cmp.Or(strings.Compare(a.Prefix, b.Prefix), strings.Compare(a.Local, b.Local))
}

// Equal reports whether two graphs have the same namespaces, statements and bundles, in any order.
func (g *Graph) Equal(other *Graph) bool {
	return maps.Equal(namespaceMap(g), namespaceMap(other)) && equalStatements(g, other)
}

func namespaceMap(g *Graph) map[string]string {
	m := map[string]string{}
	for _, ns := range g.Namespaces() {
		m[ns.Prefix] = ns.IRI
	}
	return m
}

func equalStatements(g, other *Graph) bool {
	if g.Len() != other.Len() || len(g.bundles) != len(other.bundles) {
		return false
	}
	for st := range g.All() {
		o := other.find(st)
		if o == nil || !bytes.Equal(canonicalBytes(st), canonicalBytes(o)) {
			return false
		}
	}
	for _, b := range g.bundles {
		i := slices.IndexFunc(other.bundles, func(o bundle) bool { return o.id == b.id })
		if i < 0 || !equalStatements(b.graph, other.bundles[i].graph) {
			return false
		}
	}
	return true
}

// Canonical returns a sorted copy: statements of each kind by id and content, attributes by name and value, bundles
// and namespaces by name. Equal graphs have identical canonical copies, hence identical documents.
func (g *Graph) Canonical() *Graph {
	u := canonicalStatements(g)
	u.namespaces = slices.SortedFunc(slices.Values(g.Namespaces()),
		func(a, b Namespace) int { return strings.Compare(a.Prefix, b.Prefix) })
	for _, b := range g.bundles {
		inner := canonicalStatements(b.graph)
		inner.parent = u
		u.bundles = append(u.bundles, bundle{b.id, inner})
	}
	slices.SortFunc(u.bundles, func(a, b bundle) int { return compareNames(a.id, b.id) })
	return u
}

func canonicalStatements(g *Graph) *Graph {
	u := newGraph(nil)
	for k := Entity; k <= lastKind; k++ {
		sorted := slices.Collect(g.Statements(k))
		for _, st := range sorted {
			slices.SortFunc(st.Attrs, compareAttrs)
		}
		slices.SortFunc(sorted, func(a, b *Statement) int {
			return cmp.Or(compareNames(a.ID, b.ID), bytes.Compare(canonicalBytes(a), canonicalBytes(b)))
		})
		for _, st := range sorted {
			_ = u.insert(st) // the statements of a graph do not conflict
		}
	}
	return u
}
