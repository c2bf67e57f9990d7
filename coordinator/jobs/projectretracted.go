package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/study"
)

// RetractedFile is a file of a project, with the retraction that concerns it.
type RetractedFile struct {
	File       *projectfiles.File
	Retraction *state.Retraction
	IsCopy     bool // another file with this content was retracted
}

// Retractions has all retractions in force, for one caller in one view of the state.
type Retractions struct {
	guard  *auth.Guard
	view   *state.View
	caller auth.Principal

	byEntity  map[string]*state.Retraction
	byContent map[string][]retractedContent
}

// retractedContent is a retracted file, or a file of a retracted collection.
type retractedContent struct {
	*state.Retraction
	job, name string // only in a collection
}

// NoRetractions returns an empty set.
func (s *Service) NoRetractions(v *state.View, p auth.Principal) *Retractions {
	return &Retractions{s.cfg.Guard, v, p, map[string]*state.Retraction{}, map[string][]retractedContent{}}
}

// Retractions reads all retractions, which are far fewer than a project can have files.
func (s *Service) Retractions(v *state.View, p auth.Principal) (*Retractions, error) {
	all := s.NoRetractions(v, p)
	return all, v.EachRetraction(func(r *state.Retraction) error {
		if r.WithdrawnUs != 0 {
			return nil
		}
		all.byEntity[r.Entity] = r
		if !all.mayKnow(r) {
			return nil
		}
		return all.AddContent(r)
	})
}

// AddContent makes OfContent find a retraction.
func (all *Retractions) AddContent(r *state.Retraction) error {
	all.byContent[r.Sha256] = append(all.byContent[r.Sha256], retractedContent{Retraction: r})

	id, _, _ := strings.Cut(r.Entity, ".")
	maker, err := all.view.Job(id)
	if err != nil || all.guard.Allow(all.caller, auth.ReadJob, auth.Job(maker)) != nil {
		return ignoreNotFound(err)
	}
	results, err := all.view.Results(id)
	i := slices.IndexFunc(results.GetOutputs(), func(o *command.Output) bool {
		return o.Collection && prov.ResultID(id, o.Id).Local == r.Entity
	})
	if i < 0 {
		return ignoreNotFound(err)
	}

	return projectfiles.EachResult(all.view, maker, func(_ string, f *command.File) error {
		if f.Output == results.Outputs[i].Id && f.Size > 0 {
			all.byContent[f.Sha256] = append(all.byContent[f.Sha256], retractedContent{r, id, path.Base(f.Path)})
		}
		return nil
	})
}

// Contents returns the SHA-256 for which OfContent can find a retraction.
func (all *Retractions) Contents() []string { return slices.Collect(maps.Keys(all.byContent)) }

// RetractedFiles is Retractions.Among for a single list.
func (s *Service) RetractedFiles(v *state.View, p auth.Principal, files []projectfiles.File) ([]RetractedFile, error) {
	if len(files) == 0 {
		return nil, nil
	}
	all, err := s.Retractions(v, p)
	return all.Among(files), err
}

// IsEmpty reports whether nothing is retracted. The nil set is empty.
func (all *Retractions) IsEmpty() bool { return all == nil || len(all.byEntity) == 0 }

// Among returns the files that are retracted: themselves, with their collection, or by their content.
func (all *Retractions) Among(files []projectfiles.File) (found []RetractedFile) {
	if all.IsEmpty() {
		return nil
	}
	for i := range files {
		f := &files[i]
		if r := all.ofEntity(f); r != nil {
			found = append(found, RetractedFile{File: f, Retraction: r})
		} else if r := all.OfContent(f); r != nil {
			found = append(found, RetractedFile{File: f, Retraction: r, IsCopy: true})
		}
	}
	slices.SortFunc(found, func(a, b RetractedFile) int { return cmp.Compare(a.File.Path, b.File.Path) })
	return found
}

func (all *Retractions) ofEntity(f *projectfiles.File) *state.Retraction {
	if r := all.byEntity[prov.ResultID(f.Claimed, script.FilesResult).Local]; r != nil && all.mayKnow(r) {
		return r
	}
	collection, _, _ := strings.Cut(f.Result, "/")
	return cmp.Or(all.byEntity[f.Entity()], all.byEntity[prov.ResultID(f.Job, collection).Local])
}

// OfContent returns the retraction of a file with the same bytes, or nil. Users copy and rename files, and jobs write the
// same bytes again. Tiny files count only under their own name. So do the files of a retracted collection, of which many
// are harmless, and these do not count after another job has computed them again.
func (all *Retractions) OfContent(f *projectfiles.File) *state.Retraction {
	if f.Size == 0 {
		return nil
	}
	for _, r := range all.byContent[f.SHA256] {
		if r.job == "" && (script.IsDistinctive(f.Size) || strings.HasSuffix(r.Entity, prov.Escape(path.Base(f.Path)))) {
			return r.Retraction
		}
		if r.name == path.Base(f.Path) && (f.Job == "" || all.jobThatRan(f.Job) == all.jobThatRan(r.job)) {
			return r.Retraction
		}
	}
	return nil
}

func (all *Retractions) jobThatRan(id string) string {
	j, _ := all.view.Job(id) // it can be deleted
	return cmp.Or(j.GetReusedFrom(), id)
}

func (all *Retractions) mayKnow(r *state.Retraction) bool {
	owner, _, isOfProject := prov.ParseProjectFileID(r.Entity)
	user := all.caller.Owner()
	isOnePerson := user != "" || !all.guard.IsGuest(all.caller) // the owner of consort dev has no name
	if isOnePerson && (user == r.By || isOfProject && user == owner) {
		return true
	}

	id, _, _ := strings.Cut(r.Entity, ".")
	if !ids.ValidJob(id) {
		return false
	}
	maker, err := all.view.Job(id)
	return err == nil && all.guard.Allow(all.caller, auth.FindJob, auth.Job(maker)) == nil
}

// RetractionWarnings returns a warning for each of the first retractions, and counts the other files.
func RetractionWarnings(files []RetractedFile) (warnings []string) {
	const most = 10
	for _, r := range files[:min(len(files), most)] {
		what := "is retracted"
		if r.IsCopy {
			what = "has the content of a retracted file"
		}
		warnings = append(warnings, fmt.Sprintf("%s %s: %s", r.File.Name(), what, r.Retraction.Reason))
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
