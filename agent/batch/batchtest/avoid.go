package batchtest

import (
	"errors"
	"strings"
	"time"

	"consort/agent/batch"
)

// avoid checks that a job does not get a node that it avoids, and that other names do not keep it from running.
func (e *env) avoid() {
	if _, ok := e.System().(batch.Avoider); !ok {
		e.Skip("the batch system cannot avoid nodes")
	}
	first := e.spec("true")
	first.Avoid = []string{"no.such-node"}
	r := e.System().Submit(e.Context(), first)
	ran := job{first, batch.Ref{ID: r.ID, Name: first.Name, Submitted: time.Now()}}
	if errors.Is(r.Err, batch.ErrRejected) && strings.Contains(r.Err.Error(), "Invalid node name") { // Slurm
		ran = e.run("true")
	} else if r.Err != nil {
		e.Fatalf("a job that avoids an unknown node: %v", r.Err)
	}

	second := e.spec("true")
	second.Avoid = []string{e.ended(ran)[0].Node}
	if capacity, err := e.System().Capacity(e.Context()); err != nil {
		e.Fatal(err)
	} else if capacity.Partition("").Nodes == 1 {
		Refused(e.T, e.System(), second, batch.ErrRejected)
	} else if r := e.ended(e.submit(second)...)[0]; !r.Succeeded() || r.Node == second.Avoid[0] {
		e.Errorf("%+v; want a success, and not on %s", r, second.Avoid[0])
	}
}
