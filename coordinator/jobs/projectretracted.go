package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/study"
)

// RetractedFile is a file of a project, with the retraction that concerns it.
type RetractedFile struct {
	File       *projectfiles.File
	Retraction *state.Retraction
}

// RetractedFiles returns those of some files that are retracted, themselves or with their collection. A file without a
// link also counts if it has the content of a retracted file that p may read, because users copy and rename files.
func (s *Service) RetractedFiles(v *state.View, p auth.Principal, files []projectfiles.File) ([]RetractedFile, error) {
	if len(files) == 0 {
		return nil, nil
	}
	byEntity, byContent, err := retractionsInForce(v)
	if err != nil || len(byEntity) == 0 {
		return nil, err
	}

	var found []RetractedFile
	for i := range files {
		f := &files[i]
		var r *state.Retraction
		if f.Job != "" {
			collection, _, _ := strings.Cut(f.Result, "/")
			r = cmp.Or(byEntity[f.Entity()], byEntity[prov.ResultID(f.Job, collection).Local])
		} else {
			r = s.retractionOfCopy(v, p, f, byContent[f.SHA256])
		}
		if r != nil {
			found = append(found, RetractedFile{f, r})
		}
	}
	slices.SortFunc(found, func(a, b RetractedFile) int { return cmp.Compare(a.File.Path, b.File.Path) })
	return found, nil
}

func retractionsInForce(v *state.View) (byEntity map[string]*state.Retraction, byContent map[string][]*state.Retraction, _ error) {
	byEntity = map[string]*state.Retraction{}
	byContent = map[string][]*state.Retraction{}
	for cursor := []byte(nil); ; {
		page, next, err := v.Retractions(cursor, 1000)
		for _, r := range page {
			if r.WithdrawnUs == 0 {
				byEntity[r.Entity] = r
				byContent[r.Sha256] = append(byContent[r.Sha256], r)
			}
		}
		if err != nil || next == nil {
			return byEntity, byContent, err
		}
		cursor = next
	}
}

// retractionOfCopy chooses among the retractions of files with the content of f. It may return nil.
func (s *Service) retractionOfCopy(
	v *state.View, p auth.Principal, f *projectfiles.File, sameContent []*state.Retraction,
) *state.Retraction {
	for _, r := range sameContent {
		if r.Entity == f.Entity() || f.Size > 0 && s.mayKnowRetraction(v, p, r) {
			return r
		}
	}
	return nil
}

func (s *Service) mayKnowRetraction(v *state.View, p auth.Principal, r *state.Retraction) bool {
	owner, _, _ := prov.ParseProjectFileID(r.Entity)
	if p.Owner() != "" && (p.Owner() == r.By || p.Owner() == owner) {
		return true
	}

	id, _, _ := strings.Cut(r.Entity, ".")
	if !ids.ValidJob(id) {
		return false
	}
	maker, err := v.Job(id)
	return err == nil && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(maker)) == nil
}

// RetractionWarnings returns a warning for each of the first retractions, and counts the other files.
func RetractionWarnings(files []RetractedFile) (warnings []string) {
	const most = 10
	for _, r := range files[:min(len(files), most)] {
		warnings = append(warnings, fmt.Sprintf("%s is retracted: %s", r.File.Name(), r.Retraction.Reason))
	}
	if len(files) > most {
		warnings = append(warnings, "the project has "+study.Count(len(files)-most, "more retracted file"))
	}
	return warnings
}

// hasReadRetracted reports whether a script's job has read a retracted file, or may have.
func (s *Service) hasReadRetracted(v *state.View, p auth.Principal, j *state.Job) (bool, error) {
	if !ids.IsScript(j.Definition) {
		return false, nil
	}
	some, _, err := v.Retractions(nil, 1)
	if err != nil || len(some) == 0 {
		return false, err
	}

	project, err := s.projects.Of(v, j)
	if err != nil {
		return false, err
	}
	retracted, err := s.RetractedFiles(v, p, project.Files)
	return len(retracted) > 0, err
}
