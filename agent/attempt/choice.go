package attempt

import (
	"context"

	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/ownerdir"
	"consort/agent/attempt/workspace/project"
	"consort/agent/attempt/workspace/published"
	"consort/shared/definition"
)

// choose chooses the workspace, unless that has been done.
func (a *Attempt) choose(isScript, isInPlace bool) {
	var chosen workspace.Workspace = published.New(a.inputs)
	if isInPlace {
		chosen = ownerdir.New(a.inputs)
	} else if isScript {
		chosen = project.New(a.inputs)
	}
	a.chosen.CompareAndSwap(nil, &chosen)
}

// chooseByRecord chooses without the definition, which a restarted agent may not be able to fetch.
func (a *Attempt) chooseByRecord(d *entryData) {
	if d.Nest != "" {
		a.choose(true, d.Start != nil)
	}
}

// load returns the definition, and chooses by it.
func (a *Attempt) load(ctx context.Context) (*definition.Bundle, error) {
	b, err := a.Definition(ctx)
	if err == nil {
		a.choose(b.Definition.Script != nil, b.Definition.OwnSite().InPlace != nil)
	}
	return b, err
}

func (a *Attempt) workspace() workspace.Workspace {
	if chosen := a.chosen.Load(); chosen != nil {
		return *chosen
	}
	return published.New(a.inputs)
}
