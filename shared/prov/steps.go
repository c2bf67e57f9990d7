package prov

import (
	"strings"

	"consort/shared/ids"
)

var (
	typeStep    = fedTerm("Step")
	nameSummary = fedTerm("summary")
	nameInput   = fedTerm("input")
)

// AddStep adds one activity for the rows of a sweep, or for a job behind them. It has lines for people, and no parts.
func (g *Graph) AddStep(id, title string, lines []string) error {
	for i := range lines {
		lines[i] = strings.ReplaceAll(lines[i], "\n", " ")
	}
	return g.Add(Statement{Kind: Activity, ID: JobID(id), Attrs: []Attr{
		{nameType, Name(typeStep)}, {nameLabel, String(title)}, {nameSummary, String(strings.Join(lines, "\n"))},
	}})
}

// AddStepUse adds that an input of a step has results of another one.
func (g *Graph) AddStepUse(id, input, from string) error {
	return g.Add(Statement{Kind: Communication, Refs: []QName{JobID(id), JobID(from)}, Attrs: []Attr{{nameInput, String(input)}}})
}

// Summary returns the lines of a step, and nil for other statements. st may be nil.
func (st *Statement) Summary() (lines []string) {
	for i := 0; st != nil && i < len(st.Attrs); i++ {
		if st.Attrs[i].Name == nameSummary { // several jobs can have gathered different rows
			lines = append(lines, strings.Split(st.Attrs[i].Value.text, "\n")...)
		}
	}
	return lines
}

// stepChildren returns what a tree has below a step.
func (t *tree) stepChildren(st *Statement, depth int) (children []child) {
	lines := st.Summary()
	if t.options.Scripts != nil {
		nameScripts(lines)
	}
	if ids.ValidSweep(st.ID.Local) {
		lines = append(lines, "each row and its job: consort sweep table "+st.ID.Local+" --columns row,job")
	}
	for _, line := range lines {
		children = append(children, func(b branch) { t.writeLine(b.first, line) })
	}
	for _, use := range t.relations.stepUses[st.ID] {
		children = append(children, func(b branch) {
			t.drawActivity(b, "used "+attrText(use, nameInput)+" of", use.Ref(1), depth+1)
		})
	}
	return children
}

// usageChildren returns the inputs of an activity. The files that one input has from the rows of a sweep are one line.
func (t *tree) usageChildren(id QName, depth int) (children []child) {
	isDrawn := map[string]bool{}
	for _, u := range t.relations.usages[id] {
		role, made := attrText(u, nameRole), t.relations.generations[u.Ref(1)]
		switch {
		case made == nil || !ids.ValidSweep(made.Ref(1).Local) || strings.HasPrefix(u.Ref(1).Local, "up."):
			children = append(children, func(b branch) { t.drawEntity(b, "used "+role+":", u.Ref(1), depth+1) })
		case !isDrawn[role+made.Ref(1).Local]:
			isDrawn[role+made.Ref(1).Local] = true
			children = append(children, func(b branch) { t.drawActivity(b, "used "+role+" of", made.Ref(1), depth+1) })
		}
	}
	return children
}
