package prov

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"consort/shared/ids"
	"consort/shared/usertext"
)

// TreeOptions change how Tree draws.
type TreeOptions struct {
	// ASCII draws with |, - and `, and replaces all characters outside ASCII. The default are the box drawing
	// characters of Unicode.
	ASCII bool
	// Depth is the number of activities to follow back; 0 means 100.
	Depth int
	// Scripts replace the stored names of scripts. With nil, the tree has the names of the document.
	Scripts ScriptNames
}

// WriteTree writes the origin of an entity as a text tree for people: the activity that made it, by whom, where and
// with which parameters, the inputs with their SHA-256, and so on back. The root may also be an activity. Each node
// is described once. Control characters are removed. It returns ErrNotFound if the graph does not have the root.
func WriteTree(w io.Writer, g *Graph, root QName, options TreeOptions) error {
	if options.Depth <= 0 {
		options.Depth = 100
	}
	t := &tree{out: bufio.NewWriter(w), relations: newRelationIndex(g), options: options, drawn: map[QName]bool{}}
	if _, ok := g.Get(Entity, root); ok {
		t.drawEntity(branch{}, "", root, 0)
	} else if _, ok := g.Get(Activity, root); ok {
		t.drawActivity(branch{}, "", root, 0)
	} else {
		return fmt.Errorf("drawing %s: %w", root, ErrNotFound)
	}
	if err := t.out.Flush(); err != nil {
		return fmt.Errorf("drawing %s: %w", root, err)
	}
	return nil
}

// relationIndex finds relations by the node at which they start.
type relationIndex struct {
	graph          *Graph
	generations    map[QName]*Statement   // by entity
	usages         map[QName][]*Statement // by activity
	derivations    map[QName][]*Statement // by generated entity
	configurations map[QName][]*Statement // influences of parameters and configuration files, by activity
	associations   map[QName][]*Statement // by activity
	software       map[QName][]QName      // by the attempt that ran with it
	parts          map[QName][]QName      // attempts and transfers, by the activity that they are part of
	memberCounts   map[QName]int          // by collection
	collections    map[QName]QName        // by member
	invalidations  map[QName][]*Statement // by entity
	stepUses       map[QName][]*Statement // by the step that has used another one
}

func newRelationIndex(g *Graph) *relationIndex {
	e := &relationIndex{
		graph: g, generations: map[QName]*Statement{}, usages: map[QName][]*Statement{},
		derivations:    map[QName][]*Statement{},
		configurations: map[QName][]*Statement{}, associations: map[QName][]*Statement{}, parts: map[QName][]QName{},
		software: map[QName][]QName{}, stepUses: map[QName][]*Statement{},
		memberCounts: map[QName]int{}, collections: map[QName]QName{}, invalidations: map[QName][]*Statement{},
	}
	for st := range g.All() {
		from, to := st.Ref(0), st.Ref(1)
		switch st.Kind {
		case Generation:
			e.generations[from] = st
		case Usage:
			e.usages[from] = append(e.usages[from], st)
		case Derivation:
			e.derivations[from] = append(e.derivations[from], st)
		case Association:
			e.associations[from] = append(e.associations[from], st)
		case Invalidation:
			e.invalidations[from] = append(e.invalidations[from], st)
		case Membership:
			e.memberCounts[from]++
			e.collections[to] = from
		case Communication:
			if attrText(st, nameInput) != "" {
				e.stepUses[from] = append(e.stepUses[from], st)
			}
			if st.HasType(typePartOf) {
				e.parts[to] = append(e.parts[to], from)
			}
		case Influence:
			if st.HasType(typeConfigured) {
				e.configurations[from] = append(e.configurations[from], st)
			}
			if st.HasType(typeRelated) {
				e.software[from] = append(e.software[from], to)
			}
		}
	}
	return e
}

type tree struct {
	out       *bufio.Writer
	relations *relationIndex
	options   TreeOptions
	drawn     map[QName]bool
}

// branch is the prefix of lines: first is for the line of the node itself, rest for the lines below it.
type branch struct{ first, rest string }

// childBranch returns the branch of child i of n.
func (t *tree) childBranch(b branch, i, n int) branch {
	fork, bar, corner := "├─ ", "│  ", "└─ "
	if t.options.ASCII {
		fork, bar, corner = "|- ", "|  ", "`- "
	}
	if i == n-1 {
		return branch{b.rest + corner, b.rest + "   "}
	}
	return branch{b.rest + fork, b.rest + bar}
}

func (t *tree) writeLine(prefix string, parts ...string) {
	parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
	t.out.WriteString(prefix)
	t.out.WriteString(t.printable(strings.Join(parts, "  ")))
	t.out.WriteByte('\n')
}

// printable replaces characters that could harm a terminal.
func (t *tree) printable(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case t.options.ASCII && r == '…':
			return '~'
		case t.options.ASCII && r > '~':
			return '?'
		case r == '\n' || r == '\t':
			return ' '
		case !unicode.IsPrint(r):
			return '\uFFFD'
		}
		return r
	}, s)
}

// drawEntity draws an entity and its origins.
func (t *tree) drawEntity(b branch, label string, id QName, depth int) {
	st, ok := t.relations.graph.Get(Entity, id)
	if !ok {
		t.writeLine(b.first, label, id.String(), "(not in this document)")
		return
	}
	name, shownID := entityNames(st)
	if t.drawn[id] {
		t.writeLine(b.first, label, name, shownID, "(see above)")
		return
	}
	t.drawn[id] = true

	var about []string
	if s := attrText(st, nameLocation); s != "" {
		about = append(about, s)
	}
	if s := attrText(st, voprovTerm("contentType")); s != "" {
		about = append(about, s)
	}
	if s := attrText(st, nameBytes); s != "" {
		about = append(about, s+" bytes")
	}
	if n := t.relations.memberCounts[id]; n > 0 {
		about = append(about, fmt.Sprintf("%d files", n))
	}
	if attrText(st, voprovTerm("comment")) == UnhashedNote {
		about = append(about, "a directory, not hashed")
	}
	t.writeLine(b.first, label, name, strings.Join(about, ", "), shownID)

	children := append(t.invalidationNotes(id), t.origins(id, depth)...)
	if sha := attrText(st, nameSHA256); sha != "" {
		bar := b.rest + "   "
		if len(children) > 0 {
			bar = t.childBranch(b, 0, 2).rest
		}
		t.writeLine(bar, "sha256 "+sha)
	}
	t.drawChildren(b, children)
}

// entityNames returns the label and the id of an entity. For a file of a project, they only repeat its path and SHA-256.
func entityNames(st *Statement) (label, id string) {
	if _, _, isOfProject := ParseProjectFileID(st.ID.Local); isOfProject {
		return "", ""
	}
	return attrText(st, nameLabel), st.ID.String()
}

// invalidationNotes returns a line for each time that an entity was retracted or deleted.
func (t *tree) invalidationNotes(id QName) []child {
	var notes []child
	for _, end := range t.relations.invalidations[id] {
		text := "gone"
		if end.HasType(typeRetraction) {
			text = "RETRACTED"
		}
		if !end.Time.IsZero() {
			text += " " + end.Time.Format(timeLayout) + " UTC"
		}
		for _, a := range t.relations.associations[end.Ref(1)] {
			if by, ok := t.relations.graph.Get(Agent, a.Ref(1)); ok {
				text += " by " + attrText(by, nameName)
			}
		}
		if reason := attrText(end, nameReason); reason != "" {
			text += ": " + reason
		}
		notes = append(notes, func(b branch) { t.writeLine(b.first, text) })
	}
	return notes
}

// child draws one node below a branch.
type child func(b branch)

func (t *tree) drawChildren(b branch, children []child) {
	for i, draw := range children {
		draw(t.childBranch(b, i, len(children)))
	}
}

// origins lists what an entity comes from: the activity that made it, or else the entities that it derives from, and
// for a member the collection.
func (t *tree) origins(id QName, depth int) []child {
	var children []child
	if gen := t.relations.generations[id]; gen != nil && !gen.Ref(1).IsZero() {
		children = append(children, func(b branch) { t.drawActivity(b, "made by", gen.Ref(1), depth) })
	} else {
		for _, d := range t.relations.derivations[id] {
			children = append(children, func(b branch) { t.drawEntity(b, "derived from", d.Ref(1), depth+1) })
		}
	}
	if c, ok := t.relations.collections[id]; ok {
		children = append(children, func(b branch) { t.drawEntity(b, "member of", c, depth+1) })
	}
	if len(children) > 0 && depth >= t.options.Depth {
		return []child{func(b branch) { t.writeLine(b.first, "… (more further back)") }}
	}
	return children
}

// drawActivity draws an activity with its attempts, user, parameters and inputs.
func (t *tree) drawActivity(b branch, label string, id QName, depth int) {
	st, ok := t.relations.graph.Get(Activity, id)
	if !ok {
		t.writeLine(b.first, label, id.String(), "(not in this document)")
		return
	}
	if t.drawn[id] {
		t.writeLine(b.first, label, t.label(st), "(see above)")
		return
	}
	t.drawn[id] = true
	t.writeLine(b.first, label, t.activityTitle(st), attrText(st, namePhase), period(st), id.String())

	var children []child
	addLine := func(parts ...string) {
		children = append(children, func(b branch) { t.writeLine(b.first, parts...) })
	}
	if text := failure(st); text != "" {
		addLine("error", text)
	}
	for _, part := range t.relations.parts[id] {
		if a, ok := t.relations.graph.Get(Activity, part); ok && a.HasType(typeAttempt) {
			addLine(attemptText(a))
			if text := t.relations.softwareText(part); text != "" {
				addLine("ran with", text)
			}
		}
	}
	for _, a := range t.relations.associations[id] {
		if agent, ok := t.relations.graph.Get(Agent, a.Ref(1)); ok && attrText(a, nameRole) == "Creator" {
			addLine("for", attrText(agent, nameName))
		}
	}
	for _, line := range projectLines(st) {
		addLine(line)
	}
	for _, c := range t.relations.configurations[id] {
		if p, ok := t.relations.graph.Get(Entity, c.Ref(1)); ok {
			addLine("with", parameterText(p))
		}
	}
	for _, a := range st.Attrs {
		q, ok := a.Value.QName()
		switch {
		case a.Name == fedTerm("note") && strings.HasPrefix(a.Value.text, ids.OwnNote):
			addLine(a.Value.text)
		case ok && a.Name == nameRequestedInput:
			children = append(children, func(b branch) { t.drawEntity(b, "requested input:", q, depth+1) })
		case ok && a.Name == typeCachedFrom && depth < t.options.Depth:
			children = append(children, func(b branch) { t.drawActivity(b, "reused the results of", q, depth+1) })
		}
	}
	t.drawChildren(b, slices.Concat(children, t.usageChildren(id, depth), t.stepChildren(st, depth)))
}

// activityTitle returns the label of the plan of an activity, or else its own label.
func (t *tree) activityTitle(st *Statement) string {
	for _, a := range t.relations.associations[st.ID] {
		if plan, ok := t.relations.graph.Get(Entity, a.Ref(2)); ok {
			return t.label(plan)
		}
	}
	return t.label(st)
}

func (t *tree) label(st *Statement) string {
	if t.options.Scripts == nil {
		return attrText(st, nameLabel)
	}
	return t.options.Scripts.Label(st.ID, attrText(st, nameLabel))
}

// timeLayout is the format of times in the tree. All are in UTC.
const timeLayout = "2006-01-02 15:04:05"

func period(st *Statement) string {
	switch {
	case st.Time.IsZero() && st.End.IsZero():
		return ""
	case st.Time.IsZero():
		return "ended " + st.End.Format(timeLayout) + " UTC"
	case st.End.IsZero():
		return "since " + st.Time.Format(timeLayout) + " UTC"
	}
	return fmt.Sprintf("%s UTC, %.3g s", st.Time.Format(timeLayout), st.End.Sub(st.Time).Seconds())
}

func failure(st *Statement) string {
	class, message := attrText(st, nameClass), attrText(st, nameError)
	if class != "" && message != "" {
		return class + ": " + message
	}
	return class + message
}

// attemptText describes where an attempt ran and how it ended.
func attemptText(a *Statement) string {
	text := attrText(a, nameLabel)
	for _, f := range []struct{ before, name string }{
		{" at ", "site"}, {", ", "batchSystem"}, {" ", "batchId"}, {" on ", "node"}, {": ", "outcome"}, {", exit ", "exitCode"},
	} {
		if s := attrText(a, fedTerm(f.name)); s != "" {
			text += f.before + s
		}
	}
	if s := failure(a); s != "" {
		text += ", " + s
	}
	return text
}

// softwareText lists the programs of an attempt with their versions.
func (e *relationIndex) softwareText(attempt QName) string {
	var all []string
	for _, id := range e.software[attempt] {
		if p, ok := e.graph.Get(Entity, id); ok && p.HasType(typeSoftware) {
			all = append(all, attrText(p, nameLabel))
		}
	}
	return strings.Join(all, ", ")
}

// parameterText returns name and values of a parameter, or name and digest of a configuration file.
func parameterText(p *Statement) string {
	if p.HasType(typeConfigFile) {
		text := attrText(p, nameName)
		if sha := attrText(p, nameSHA256); sha != "" {
			text += "  sha256 " + sha
		}
		return text
	}
	var values []string
	for _, a := range p.Attrs {
		if a.Name == voprovTerm("value") {
			values = append(values, shorten(a.Value.text))
		}
	}
	text := attrText(p, nameName) + " = " + strings.Join(values, ", ")
	if v, ok := p.Attr(nameSecret); ok && v == Boolean(true) {
		text = attrText(p, nameName) + " (secret)"
	}
	if v, ok := p.Attr(namePrivate); ok && v == Boolean(true) {
		text = attrText(p, nameName) + " (private)"
	}
	if v, ok := p.Attr(nameDefault); ok && v == Boolean(true) {
		text += " (default)"
	}
	return text
}

// attrText returns the first value of an attribute, short enough for a line.
func attrText(st *Statement, name QName) string {
	v, _ := st.Attr(name)
	return shorten(v.text)
}

// shorten keeps 100 letters of a value, as "consort prov show" of the releases does.
func shorten(s string) string {
	if start := usertext.ClipLetters(s, 100); len(start) < len(s) {
		return start + "…"
	}
	return s
}
