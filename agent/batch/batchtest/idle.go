package batchtest

import (
	"consort/agent/batch"
	"consort/shared/siteapi"
)

// waitIdle waits until the idle cores of the default partition meet a condition, if the batch system reports them.
func (e *env) waitIdle(what string, isMet func(idle, all int) bool) {
	e.Helper()
	reader, ok := e.System().(batch.IdleReader)
	if !ok {
		return
	}
	capacity, err := e.System().Capacity(e.Context())
	if err != nil {
		e.Fatal(err)
	}

	part := capacity.Partition("")
	oneCore := siteapi.Resources{Cores: 1}.Demand()
	e.eventually(what, e.Timeout(), func() bool {
		idle, err := reader.Idle(e.Context())
		if err != nil {
			e.Fatal(err)
		}
		nodes, isKnown := idle[part.Name]
		return isKnown && isMet(oneCore.CountIn(nodes), part.Cores)
	})
}
