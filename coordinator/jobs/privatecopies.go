package jobs

import (
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/script"
)

// receivedSecrets returns the hashes of the files with a secret among the outputs of the jobs that j has files from. No
// site searches j for the secrets of other jobs, so only the hash shows that one of its outputs is a copy.
func (s *Service) receivedSecrets(v *state.View, j *state.Job) (map[string]bool, error) {
	makers, err := s.makersOf(v, j)
	if err != nil {
		return nil, ignoreNotFound(err)
	}

	sums := map[string]bool{}
	for id := range makers {
		if err := addMarked(v, id, sums); ignoreNotFound(err) != nil { // nobody knows what a deleted job had
			return nil, err
		}
	}
	return sums, nil
}

// makersOf returns the ids of the jobs that have made the inputs of a job, or files of its project.
func (s *Service) makersOf(v *state.View, j *state.Job) (map[string]bool, error) {
	spec, err := v.Spec(j.Id)
	if err != nil {
		return nil, err
	}
	makers := map[string]bool{}
	for _, in := range spec.Inputs {
		makers[in.FromJob] = true
	}

	if spec.Sources != "" {
		record, err := v.Sources(j.Definition, j.DefinitionVersion, spec.Sources)
		if err == nil && len(record.GetMakers()) > 0 {
			all := func(filelist.Entry, script.Access) bool { return true }
			_, err = s.projects.Visit(v, j, all, func(f *projectfiles.File) { makers[f.Job] = true })
		}
		if err != nil {
			return nil, err
		}
	}
	delete(makers, "")
	return makers, nil
}

// addMarked adds the hashes of a job's outputs in which its site has found a secret.
func addMarked(v *state.View, id string, sums map[string]bool) error {
	j, err := v.Job(id)
	if err != nil {
		return err
	}
	made, err := v.Attempt(id, j.ResultsEpoch)
	if err != nil || made.GetFacts().GetSecrets().GetMarked() == 0 {
		return err
	}

	for part, err := range v.ManifestParts(id, j.ResultsEpoch, 0) {
		if err != nil {
			return err
		}
		for _, f := range part.Files {
			if f.Secret != "" {
				sums[f.Sha256] = true
			}
		}
	}
	return nil
}
