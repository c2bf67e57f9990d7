package prov

import (
	"cmp"
	"strings"

	"consort/shared/ids"
	"consort/shared/script"
)

// CommandLine is the name under which the command of a script is recorded like a parameter. No parameter can have it.
const CommandLine = "command-line"

// ScriptNames has the shown names of the jobs and the plans of scripts. Documents keep the stored names.
type ScriptNames map[QName]string

// NewScriptNames uses only what the graph has, so it tells a reader nothing new.
func NewScriptNames(g *Graph) ScriptNames {
	commands := map[QName]string{}
	for st := range g.All() {
		if st.Kind != Influence && st.Kind != Usage {
			continue
		}
		if p, ok := g.Get(Entity, st.Ref(1)); ok && attrText(p, nameName) == CommandLine {
			line, _ := p.Attr(voprovTerm("value"))
			commands[st.Ref(0)] = line.text
		}
	}
	for st := range g.Statements(Association) {
		if plan, ok := g.Get(Entity, st.Ref(2)); ok {
			commands[plan.ID] = cmp.Or(commands[st.Ref(0)], attrText(plan, fedTerm("title")))
			commands[st.Ref(0)] = commands[plan.ID]
		}
	}

	names := ScriptNames{}
	for id, command := range commands {
		for _, kind := range []Kind{Activity, Entity} {
			if st, ok := g.Get(kind, id); ok && ids.IsScript(attrText(st, nameName)) {
				names[id] = script.ListedName(attrText(st, nameName), command)
			}
		}
	}
	for st := range g.Statements(Activity) {
		if name := nameScripts(st.Summary()); name != "" {
			names[st.ID] = name
		}
	}
	return names
}

// Label returns the name or label of an element, with the shown name in place of the stored name of a script.
func (names ScriptNames) Label(id QName, label string) string {
	if strings.HasPrefix(label, "job of ") && names[id] != "" { // the title of a step
		return "job of " + names[id]
	}

	stored, _, _ := strings.Cut(label, " ")
	if short := ids.WithoutOwners(stored); short != stored && (id.Prefix == "job" || id.Prefix == "jdl") {
		return cmp.Or(names[id], short) + label[len(stored):]
	}
	return label
}

// nameScripts puts the shown names into the summary of a step, where the command of a script follows its code. It
// returns the last name.
func nameScripts(lines []string) (name string) {
	for i := 1; i < len(lines); i++ {
		code, isCode := strings.CutPrefix(lines[i-1], "code: ")
		command, isCommand := strings.CutPrefix(lines[i], "command: ")
		if isCode && isCommand {
			short, rest, _ := strings.Cut(code, " ")
			name = script.ListedName(ids.ScriptName("", short), command)
			lines[i-1] = "code: " + name + " " + rest
		}
	}
	return name
}
