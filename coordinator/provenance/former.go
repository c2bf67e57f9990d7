package provenance

import (
	"errors"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// findFormer is findTarget for the id that an imported job or file had in another system. A job comes before a file with
// the same id. If p may know neither, the error is notFound.
func (s *Service) findFormer(v *state.View, p auth.Principal, id string, notFound error) (target, error) {
	id = strings.TrimSpace(id)
	var names []prov.QName
	job, err := v.FormerJob(id)
	if err == nil {
		names = append(names, prov.JobID(job.Job))
	} else if !errors.Is(err, state.ErrNotFound) {
		return target{}, err
	}
	file, _, err := v.FormerFile(id)
	if err == nil {
		names = append(names, node{fileNode, inputEntity(file, file.Sha256)}.qname())
	} else if !errors.Is(err, state.ErrNotFound) {
		return target{}, err
	}

	for _, name := range names {
		n, _ := nodeOf(name)
		if t, err := s.checkTarget(v, p, target{name, n}); !errors.Is(err, ErrNotFound) {
			return t, err
		}
		if s.isBehindLogin(v, p, n) {
			notFound = needsLogin{notFound}
		}
	}
	return target{}, notFound
}
