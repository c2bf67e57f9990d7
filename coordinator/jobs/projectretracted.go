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

// Retractions has all retractions in force, for one caller in one view of the state.
type Retractions struct {
	guard  *auth.Guard
	view   *state.View
	caller auth.Principal

	byEntity  map[string]*state.Retraction
	byContent map[string][]*state.Retraction
}

// Retractions reads all retractions, which are far fewer than a project can have files.
func (s *Service) Retractions(v *state.View, p auth.Principal) (*Retractions, error) {
	all := &Retractions{s.cfg.Guard, v, p, map[string]*state.Retraction{}, map[string][]*state.Retraction{}}
	for cursor := []byte(nil); ; {
		page, next, err := v.Retractions(cursor, 1000)
		for _, r := range page {
			if r.WithdrawnUs == 0 {
				all.byEntity[r.Entity] = r
				all.byContent[r.Sha256] = append(all.byContent[r.Sha256], r)
			}
		}
		if err != nil || next == nil {
			return all, err
		}
		cursor = next
	}
}

// RetractedFiles is Retractions.Among for a single list.
func (s *Service) RetractedFiles(v *state.View, p auth.Principal, files []projectfiles.File) ([]RetractedFile, error) {
	if len(files) == 0 {
		return nil, nil
	}
	all, err := s.Retractions(v, p)
	return all.Among(files), err
}

// IsEmpty reports whether nothing is retracted.
func (all *Retractions) IsEmpty() bool { return len(all.byEntity) == 0 }

// Among returns the files that are retracted, themselves or with their collection. A file without a link also counts if
// it has the content of a retracted file that the caller may read, because users copy and rename files.
func (all *Retractions) Among(files []projectfiles.File) (found []RetractedFile) {
	if all.IsEmpty() {
		return nil
	}
	for i := range files {
		if r := all.of(&files[i]); r != nil {
			found = append(found, RetractedFile{&files[i], r})
		}
	}
	slices.SortFunc(found, func(a, b RetractedFile) int { return cmp.Compare(a.File.Path, b.File.Path) })
	return found
}

func (all *Retractions) of(f *projectfiles.File) *state.Retraction {
	if f.Job != "" {
		collection, _, _ := strings.Cut(f.Result, "/")
		return cmp.Or(all.byEntity[f.Entity()], all.byEntity[prov.ResultID(f.Job, collection).Local])
	}
	for _, r := range all.byContent[f.SHA256] {
		if r.Entity == f.Entity() || f.Size > 0 && all.mayKnow(r) {
			return r
		}
	}
	return nil
}

func (all *Retractions) mayKnow(r *state.Retraction) bool {
	owner, _, _ := prov.ParseProjectFileID(r.Entity)
	if user := all.caller.Owner(); user != "" && (user == r.By || user == owner) {
		return true
	}

	id, _, _ := strings.Cut(r.Entity, ".")
	if !ids.ValidJob(id) {
		return false
	}
	maker, err := all.view.Job(id)
	return err == nil && all.guard.Allow(all.caller, auth.ReadJob, auth.Job(maker)) == nil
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
	all, err := s.Retractions(v, p)
	if err != nil || all.IsEmpty() {
		return false, err
	}

	project, err := s.projects.Of(v, j)
	if err != nil {
		return false, err
	}
	return len(all.Among(project.Files)) > 0, nil
}
