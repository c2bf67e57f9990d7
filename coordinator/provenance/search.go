package provenance

import (
	"context"
	"errors"

	"consort/coordinator/jobs"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/meter"
)

const (
	nodeMemory = 1 << 10 // bytes for a job or file that a search has found
	edgeMemory = 256
	// largeSearch is the most that a search counts as. That is enough to need the turn, so that it is the only large
	// request; maxVisitedJobs limits the rest.
	largeSearch = 32 << 20
)

// searchMemory counts the memory of a search, whose size is not known before it runs.
type searchMemory struct {
	meter *meter.Meter
	bytes int
}

func newSearchMemory(ctx context.Context) *searchMemory { return &searchMemory{meter: meter.From(ctx)} }

// growTo fails with meter.ErrBusy if there is no room now.
func (m *searchMemory) growTo(bytes int) error {
	more := min(bytes, largeSearch) - m.bytes
	if more <= 0 {
		return nil
	}

	if err := m.meter.TakeNow(more); err != nil {
		return err
	}
	m.bytes += more
	return nil
}

// addGathered counts the results that a job has gathered, before its inputs are read.
func (m *searchMemory) addGathered(v *state.View, job string) error {
	spec, _ := v.Spec(job) // reading the inputs reports the error
	return m.growTo(m.bytes + nodeMemory*int(jobs.CountGathered(spec.GetInputs())))
}

// addProject makes room for the files of one script's job at a time, before they are read.
func (m *searchMemory) addProject(v *state.View, j *state.Job) error {
	if !ids.IsScript(j.Definition) || j.Deleted {
		return nil
	}
	d, err := v.Definition(j.Definition, j.DefinitionVersion)
	if err != nil {
		return err
	}
	return m.growTo(projectfiles.Memory(d))
}

func (m *searchMemory) release() {
	m.meter.Release(m.bytes)
	m.bytes = 0
}

// run calls search, which counts with m. A view of the state must not wait in the queue. So a search that finds no room
// ends, and is called once more when the request has the turn.
func (m *searchMemory) run(search func() error) error {
	if err := search(); !errors.Is(err, meter.ErrBusy) {
		return err
	}

	m.release()
	if err := m.meter.Take(largeSearch); err != nil {
		return err
	}
	m.bytes = largeSearch
	return search()
}

// search is view for a function that counts with memory. It can be called twice.
func (s *Service) search(ctx context.Context, memory *searchMemory, fn func(*state.View) error) error {
	return memory.run(func() error { return s.view(ctx, fn) })
}
