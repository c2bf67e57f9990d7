package batchtest

import (
	"fmt"
	"time"

	"consort/agent/batch"
)

// submitArray submits equal jobs as one array. It skips the test if the batch system has no arrays.
func (e *env) submitArray(specs ...batch.Spec) (members []job) {
	e.Helper()
	system, ok := e.System().(batch.ArraySubmitter)
	if !ok {
		e.Skip("the batch system has no arrays")
	}
	array, err := batch.WriteArray(e.Dir(), system.IndexVariable(), specs)
	if err != nil {
		e.Fatal(err)
	}

	now := time.Now()
	ids, err := system.SubmitArray(e.Context(), array, len(specs))
	if err != nil || len(ids) != len(specs) {
		e.Fatalf("ids %q for %d members: %v", ids, len(specs), err)
	}
	for i, id := range ids {
		members = append(members, job{specs[i], batch.Ref{ID: id, Name: array.Name, Index: i + 1, Submitted: now}})
	}
	return members
}

// memberState returns the state that the queue lists for the name and index of a member. Ended: it is not listed.
func (e *env) memberState(m job) batch.State {
	e.Helper()
	list, err := e.System().Queue(e.Context())
	if err != nil {
		e.Fatal(err)
	}
	for _, st := range list {
		if st.Name == m.ref.Name && st.Index == m.ref.Index {
			if st.ID != m.ref.ID {
				e.Fatalf("the queue lists %+v as %+v", m.ref, st)
			}
			return st.State
		}
	}
	return batch.Ended
}

func (e *env) waitMember(m job, want batch.State) {
	e.Helper()
	e.eventually(m.ref.ID+" is "+string(want), e.Timeout(), func() bool { return e.memberState(m) == want })
}

// array runs each member once, cancels one that runs, and finds all in the accounting with and without their ids.
func (e *env) array() {
	var specs []batch.Spec
	for i := range 3 {
		specs = append(specs, e.spec(fmt.Sprintf("echo up %d; while [ ! -e ../go ]; do sleep 0.1; done; exit %d", i, 3+i)))
	}
	members := e.submitArray(specs...)
	e.Restart(e.T)
	for _, m := range members {
		e.waitOutput(m.Spec, "up")
		e.waitMember(m, batch.Running)
	}

	e.cancel(batch.Ref{ID: members[1].ref.ID, Name: members[1].Name})
	e.ended(members[1])
	e.letGo(specs[0])
	e.letGo(specs[2])

	for i, m := range members {
		withoutID := m
		withoutID.ref.ID = ""
		for _, r := range e.ended(m, withoutID) {
			if r.ID != m.ref.ID || i == 1 && r.Succeeded() || i != 1 && (r.Cause != batch.Exited || r.ExitCode != 3+i) {
				e.Errorf("%+v: %+v", m.ref, r)
			}
		}
		if got := e.read(m.Spec, "stdout"); got != fmt.Sprintln("up", i) {
			e.Errorf("%+v wrote %q", m.ref, got)
		}
		if started, err := batch.ReadStarted(m.Dir); err != nil || started.ID != "-" && started.ID != m.ref.ID {
			e.Errorf("%+v: the wrapper wrote %+v, %v", m.ref, started, err)
		}
	}
}

// arrayQueued lists members that wait, and cancels one of them.
func (e *env) arrayQueued() {
	members := e.submitArray(e.big("echo up; while [ ! -e ../go ]; do sleep 0.1; done"), e.big("echo ran"), e.big("true"))
	e.waitOutput(members[0].Spec, "up")
	e.waitMember(members[1], batch.Queued)
	e.waitMember(members[2], batch.Queued)

	e.cancel(batch.Ref{ID: members[1].ref.ID, Name: members[1].Name})
	e.waitMember(members[1], batch.Ended)
	e.letGo(members[0].Spec)
	for _, r := range e.ended(members[0], members[2]) {
		if !r.Succeeded() {
			e.Errorf("%+v", r)
		}
	}
	if got := e.read(members[1].Spec, "stdout"); got != "" {
		e.Errorf("the cancelled member wrote %q", got)
	}
}
