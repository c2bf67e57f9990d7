package prov

import (
	"fmt"
	"net/url"
	"path"
	"strings"
)

// addInternalProvenance adds the provenance that the code wrote, as a bundle. If it cannot be read, the graph has the
// reason instead: the results are good all the same.
func (b *builder) addInternalProvenance() {
	if b.job.InternalProvenance == nil && b.job.InternalError == "" || b.err != nil {
		return
	}

	var written *Graph
	if b.job.InternalError == "" {
		var err error
		written, err = ReadInternalProvenance(b.job.InternalProvenance, b.job.ID, b.authority, InternalLimits())
		if err != nil {
			b.job.InternalError = err.Error()
		}
	}

	id := InternalProvenanceID(b.job.ID)
	if b.job.InternalError != "" {
		reason := Attr{fedTerm("internalProvenanceError"), String(b.job.InternalError)}
		b.add(Statement{Kind: Entity, ID: id, Attrs: []Attr{reason}})
		return
	}
	var l attrList
	l.addTypes(typeBundle, fedTerm("InternalProvenance"))
	b.add(Statement{Kind: Entity, ID: id, Attrs: l})
	if b.err = b.graph.Merge(written); b.err == nil {
		b.err = b.linkSameFiles(id)
	}
}

// linkSameFiles relates the files that the code names by a location to the inputs and results of the job, if it is
// certain which one is meant.
func (b *builder) linkSameFiles(id QName) error {
	bundle, err := b.graph.Bundle(id)
	if err != nil {
		return err
	}

	files := b.filesByName()
	for e := range bundle.Statements(Entity) {
		file, ok := findFile(e, files)
		if !ok {
			continue
		}
		if err := bundle.Add(Statement{Kind: Alternate, Refs: []QName{e.ID, file}}); err != nil {
			return fmt.Errorf("relating the files of the code's own provenance: %w", err)
		}
	}
	return nil
}

// filesByName finds the inputs and results of the job by their paths in its working directory. A name that two files
// share leads to the zero QName.
func (b *builder) filesByName() map[string]QName {
	files := map[string]QName{}
	put := func(name string, file QName) {
		if name = path.Clean("/" + name); name == "/" {
			return
		}
		if other, exists := files[name]; exists && other != file {
			file = QName{}
		}
		files[name] = file
	}

	for i := range b.job.Inputs {
		in := &b.job.Inputs[i]
		name := in.Path
		if name == "" {
			name = in.Name
		}
		put(name, b.usedInputs[i].entity)
	}
	for _, r := range b.job.Results {
		if !r.Collection {
			put(r.Name, ResultID(b.job.ID, r.ID))
		}
		for _, m := range r.Members {
			put(m.Path, MemberID(b.job.ID, r.ID, m.Path))
		}
	}
	return files
}

// findFile returns the file at the location of an entity: the one with the longest path that the location ends in.
func findFile(e *Statement, files map[string]QName) (QName, bool) {
	location, ok := e.Attr(nameLocation)
	if !ok {
		if location, ok = e.Attr(voprovTerm("location")); !ok {
			return QName{}, false
		}
	}
	text := location.Text()
	if strings.HasPrefix(text, "file:") {
		u, err := url.Parse(text)
		if err != nil {
			return QName{}, false
		}
		text = u.Path
	}
	if len(text) > maxName {
		return QName{}, false
	}

	for rest := path.Clean("/" + text); rest != ""; {
		if file, found := files[rest]; found {
			return file, !file.IsZero()
		}
		next := strings.IndexByte(rest[1:], '/')
		if next < 0 {
			break
		}
		rest = rest[1+next:]
	}
	return QName{}, false
}

// checkAcyclic checks that the relations of each given kind never lead from an entity back to itself: nothing is
// derived from itself or a part of itself.
func checkAcyclic(g *Graph, kinds ...Kind) error {
	for _, k := range kinds {
		next := map[QName][]QName{}
		var nodes []QName // in the order of the document, so that an error is always the same
		for st := range g.Statements(k) {
			nodes = append(nodes, st.Ref(0))
			next[st.Ref(0)] = append(next[st.Ref(0)], st.Ref(1))
		}
		if at, found := findCycle(nodes, next); found {
			return fmt.Errorf("%w: the relation %v forms a cycle that leads from %s back to itself", ErrConflict, k, at)
		}
	}
	return nil
}

// findCycle returns a node that a directed graph leads back to. It does not recurse, as chains may be long.
func findCycle(nodes []QName, next map[QName][]QName) (QName, bool) {
	const open, done = 1, 2
	state := map[QName]int{}
	for _, start := range nodes {
		for stack := []QName{start}; len(stack) > 0; {
			at := stack[len(stack)-1]
			if state[at] != 0 { // everything that it leads to has been visited
				state[at], stack = done, stack[:len(stack)-1]
				continue
			}
			state[at] = open
			for _, to := range next[at] {
				switch state[to] {
				case open:
					return to, true
				case 0:
					stack = append(stack, to)
				}
			}
		}
	}
	return QName{}, false
}
