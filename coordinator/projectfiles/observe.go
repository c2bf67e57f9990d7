package projectfiles

import (
	"cmp"
	"errors"

	"consort/coordinator/state"
	"consort/shared/script"
)

// observation is what the sites have reported of a job's folder.
type observation struct {
	reads      script.Reads
	named      script.Access // of the files that a row names on its command line
	problem    string
	isReported bool
	onlyNode   bool
}

// observe adds up the last attempt of a job, and the parts that this attempt continues. Other attempts have left
// nothing in the results. A job that has reused results has read what the earlier job has read.
func observe(v *state.View, j *state.Job, folder *folder) (*observation, error) {
	seen := &observation{reads: make(script.Reads, len(folder.index)), named: script.Read}
	if j.ReusedFrom != "" {
		ran, err := v.Job(j.ReusedFrom)
		if errors.Is(err, state.ErrNotFound) {
			seen.add(folder, nil, "the job whose results it has reused was deleted")
			return seen, nil
		}
		if err != nil {
			return nil, err
		}
		return observe(v, ran, folder)
	}

	switch {
	case j.QueuedUs == 0, j.EndedUs != 0 && j.Epoch == 0: // no site has ever had it
		seen.named = script.NotRead
		return seen, nil
	case j.EndedUs == 0:
		seen.add(folder, nil, "the job has not ended")
		return seen, nil
	}

	for epoch := cmp.Or(j.ResultsEpoch, j.Epoch); epoch > 0; {
		a, err := v.Attempt(j.Id, epoch)
		if err != nil {
			return nil, err
		}
		files := a.GetFacts().GetFiles()
		seen.isReported = seen.isReported || files.GetReads() != nil
		seen.onlyNode = seen.onlyNode || files.GetOnlyNode()
		seen.add(folder, files.GetReads(), files.GetUnobserved())
		epoch = a.Continues
	}
	return seen, nil
}

// add adds one report, which may be missing.
func (seen *observation) add(folder *folder, encoded []byte, problem string) {
	reads, ok := folder.index.Reads(encoded)
	if !ok {
		problem = cmp.Or(problem, script.NotReported)
		for _, i := range folder.named {
			reads[i] = script.Read
		}
	}

	seen.reads.Add(reads)
	seen.problem = cmp.Or(seen.problem, problem)
}
