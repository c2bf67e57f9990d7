package studies

import (
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
)

const (
	fileMemory        = 200  // bytes that a Study keeps of a file, without its path
	projectFileMemory = 350  // likewise, to recognise a file that further rows read
	gatheredMemory    = 1024 // bytes for a gathered result, while the job that has gathered it is read
)

// reserveFunc waits until the request may hold so many bytes for the list that it reads next; see meter.Hold.Peak.
// Do not call it in a view of the state, which must not stay open for long.
type reserveFunc func(bytes int) error

// reserveGathered waits for the memory to read the results that a job has gathered.
func (s *Service) reserveGathered(id string, reserve reserveFunc) error {
	var inputs []*command.Input
	_ = s.State.View(func(v *state.View) error { // reading the job reports the error
		spec, err := v.Spec(id)
		inputs = spec.GetInputs()
		return err
	})
	return reserve(gatheredMemory * int(jobs.CountGathered(inputs)))
}
