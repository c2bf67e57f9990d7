package provenance

import (
	"errors"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/prov"
	"consort/shared/siteapi"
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

// addGoneMembers adds the files of a collection that were deleted before its job was imported.
func (s *Service) addGoneMembers(result *prov.Result, j *jobs.Job, o *command.Output) error {
	if o.GoneFiles == 0 {
		return nil
	}
	exists := map[string]bool{}
	for _, m := range result.Members {
		exists[m.Path] = true
	}

	return s.cfg.State.View(func(v *state.View) error {
		for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
			if err != nil {
				return err
			}
			for _, f := range part.Gone {
				if f.Output == o.Id && !exists[f.Path] {
					member := prov.Member{Path: f.Path, MediaType: f.ContentType, FormerID: f.FormerId}
					result.Members = append(result.Members, member)
				}
			}
		}
		return nil
	})
}

// addFormerInternalLog adds the log in which the code of an imported job has described its own steps.
func addFormerInternalLog(facts *prov.Job, j *jobs.Job) {
	if l := j.FormerLog(siteapi.LogProvenance); l != nil {
		kept := min(l.Size, siteapi.MaxProvenance)
		facts.Logs = append(facts.Logs, prov.Log{ID: l.Name, SHA256: l.Sha256, Size: &kept, FullSize: l.Size})
	}
}
