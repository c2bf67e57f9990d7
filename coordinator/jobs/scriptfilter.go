package jobs

import (
	"path"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/script"
)

// selectScripts lets the definition of a query be the file of a script, such as fit.py. A published code comes first.
func (s *Service) selectScripts(p auth.Principal, q *Query, query *state.ListQuery) error {
	if q.Definition == "" || query.OnlyDefinitions != nil {
		return nil
	}
	if _, err := s.cfg.Definitions.Find(p, q.Definition); err == nil {
		return nil
	}

	meant := script.NamesFor(q.Definition)
	hasManyOwners := query.AllOwners || q.Shared
	names, err := s.cfg.Definitions.StoredScripts(func(name string) bool {
		return slices.Contains(meant, ids.ShortName(name)) && (hasManyOwners || ids.IsScriptOf(name, query.Owner))
	})
	if err != nil || names == nil {
		return err
	}
	if _, err := s.cfg.Definitions.Get(q.Definition); err == nil {
		names = append(names, q.Definition) // p can have jobs of a code that p may no longer use
	}

	q.scriptFile = path.Base(q.Definition)
	query.Definition = names[0]
	if len(names) > 1 {
		query.Definition = ""
		query.OnlyDefinitions = names
	}
	return nil
}

// isOtherScript tells fit.sh from fit.py, which are versions of one stored name.
func (s *Service) isOtherScript(q *Query, name, version string) bool {
	return q.scriptFile != "" && !script.IsMeant(s.ShownName(name, version), q.scriptFile, q.Version)
}

// Version returns the stored version of the code of a job that the caller has read.
func (s *Service) Version(j *Job) (*definitions.Published, error) {
	return s.cfg.Definitions.Get(j.Job.Definition + "@" + j.DefinitionVersion)
}

// ShownName returns the name by which the readers of a job or a sweep know its code.
func (s *Service) ShownName(name, version string) string {
	return s.cfg.Definitions.ShownName(name, version)
}
