package provenance

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// This file makes inputs of the files that a script has read in its project. project_uses.go has the other direction.

// Project is what a caller may know of the project of a script's job.
type Project struct {
	Git      *userapi.Git
	Inputs   []ProjectInput
	Warnings []string
	OnlyNode bool // see projectfiles.Project

	job        string
	isRecorded bool // see projectfiles.Project
}

// ProjectInput is a file that a script has read, or may have read. In a summary, it can stand for more files.
type ProjectInput struct {
	*projectfiles.File
	More  int
	Sweep string // id of the sweep whose rows have produced these files; only in a summary
}

// Role returns the path, and says if the file may not have been read. Every format has a place for roles.
func (in ProjectInput) Role() string {
	role := in.Name()
	if in.More > 0 {
		role += " and " + study.Count(in.More, "more file")
	}
	if in.Access != script.Read {
		role += " (may have been read)"
	}
	return role
}

func projectFileInfo(f *projectfiles.File) FileInfo {
	return FileInfo{SHA256: f.SHA256, Size: f.Size, Name: path.Base(f.Name()), Job: f.Job, Result: f.Result}
}

// ProjectOf returns the summary of the project of a job that p may read, with the warnings about earlier jobs.
func (s *Service) ProjectOf(ctx context.Context, p auth.Principal, j *jobs.Job) (*Project, error) {
	memory := newSearchMemory(ctx)
	project, err := s.viewProject(ctx, p, j, memory, true)
	memory.release() // a summary is small
	if err != nil {
		return nil, err
	}
	return project, s.addEarlierWarnings(ctx, p, j, project)
}

// viewProject counts the project in memory, which the caller must keep for as long as the project.
func (s *Service) viewProject(
	ctx context.Context, p auth.Principal, j *jobs.Job, memory *searchMemory, isSummary bool,
) (project *Project, err error) {
	if j.Definition.Script == nil {
		return new(Project), nil
	}
	err = s.search(ctx, memory, func(v *state.View) error {
		if err := memory.addProject(v, j.Job); err != nil {
			return err
		}
		retractions, err := s.cfg.Jobs.Retractions(v, p)
		if err != nil {
			return err
		}
		project, err = s.readProject(v, p, j.Job, retractions, isSummary)
		return err
	})
	return project, err
}

// readProject reads the project of a job that p may read, with warnings for some retractions.
func (s *Service) readProject(
	v *state.View, p auth.Principal, j *state.Job, retractions *jobs.Retractions, isSummary bool,
) (*Project, error) {
	if !ids.IsScript(j.Definition) {
		return new(Project), nil
	}
	found, err := s.cfg.Jobs.Project(v, p, j)
	if err != nil {
		return nil, err
	}

	project := &Project{Git: found.Git, OnlyNode: found.OnlyNode, job: j.Id, isRecorded: found.IsRecorded}
	project.Warnings = append(jobs.RetractionWarnings(retractions.Among(found.Files)), gapsOf(v, found, j)...)
	for i := range found.Files {
		project.Inputs = append(project.Inputs, ProjectInput{File: &found.Files[i]})
	}
	if isSummary {
		project.Inputs = s.summarise(v, p, project.Inputs)
	}
	return project, nil
}

// gapsOf says what the record of a project lacks.
func gapsOf(v *state.View, project *projectfiles.Project, j *state.Job) (gaps []string) {
	if project.Unobserved != "" && j.EndedUs != 0 {
		gaps = append(gaps, "reads were not observed: "+project.Unobserved)
	}
	if project.HasHidden {
		gaps = append(gaps, "inputs from jobs that are not shared with you are left out")
	}

	untraced := ProjectInput{More: -1}
	isDeleted := map[string]bool{"": false}
	for i, f := range project.Files {
		if _, isKnown := isDeleted[f.Job]; !isKnown {
			_, err := v.Job(f.Job)
			isDeleted[f.Job] = err != nil
		}
		if f.IsUntraced || isDeleted[f.Job] && !f.IsReplaced {
			untraced.File = cmp.Or(untraced.File, &project.Files[i])
			untraced.More++
		}
	}
	if untraced.File != nil {
		gaps = append(gaps, fmt.Sprintf("the history ends at %s: the producing job was deleted, is not shared, or ran "+
			"in another federation", untraced.Role()))
	}
	return gaps
}

// summarise shortens a list for people. It keeps one file of each sweep, and the first files of each other source.
func (s *Service) summarise(v *state.View, p auth.Principal, all []ProjectInput) (kept []ProjectInput) {
	type source struct {
		id         string
		access     script.Access
		isReplaced bool
	}
	places := map[source][]int{}
	sweeps := map[string]string{"": ""}

	for _, in := range all {
		if _, isKnown := sweeps[in.Job]; !isKnown {
			sweeps[in.Job] = s.readableSweepOf(v, p, in.Job)
		}
		in.Sweep = sweeps[in.Job]

		from := source{cmp.Or(in.Sweep, in.Job), in.Access, in.IsReplaced}
		if shown := places[from]; len(shown) == mostShown(in) {
			kept[shown[len(shown)-1]].More++
			continue
		}
		places[from] = append(places[from], len(kept))
		in.File = new(*in.File) // so that the summary does not keep the whole list in memory
		kept = append(kept, in)
	}

	slices.SortStableFunc(kept, func(a, b ProjectInput) int { return cmp.Compare(b.Access, a.Access) })
	return kept
}

func mostShown(in ProjectInput) int {
	switch {
	case in.Sweep != "":
		return 1
	case in.Job != "" || in.Access != script.Read:
		return 5
	}
	return 25
}

// readableSweepOf returns the id of the sweep of a job, if p may read that sweep.
func (s *Service) readableSweepOf(v *state.View, p auth.Principal, job string) string {
	j, err := v.Job(job)
	if err != nil || j.Sweep == "" {
		return ""
	}
	sweep, err := v.Sweep(j.Sweep)
	if err != nil || !sweep.IsVisible() || s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(sweep)) != nil {
		return ""
	}
	return sweep.Id
}

// Gathered returns the inputs of a summary that stand for sweeps.
func (project *Project) Gathered() (all []Gathered) {
	for _, in := range project.Inputs {
		if in.Sweep != "" {
			all = append(all, Gathered{node{fileNode, in.Entity()}.qname(), project.job, in.Sweep})
		}
	}
	return all
}

// documented returns the project as documents have it. Jobs of older programs keep the documents that they had.
func (project *Project) documented() *Project {
	if !project.isRecorded {
		return new(Project)
	}
	return project
}

func addProject(facts *prov.Job, project *Project) {
	facts.Project.Warnings = project.Warnings
	facts.Project.OnlyNode = project.OnlyNode
	if project.Git != nil {
		facts.Project.Commit = project.Git.Commit
		facts.Project.Modified = project.Git.Modified
	}

	facts.Project.Files = slices.Grow(facts.Project.Files, len(project.Inputs))
	for _, in := range project.Inputs {
		f := prov.ProjectFile{
			Input:  prov.Input{Role: in.Role(), SHA256: in.SHA256, Size: new(in.Size), Job: in.Job, Result: in.Result},
			Access: accessOf(in.File),
		}
		if in.Job == "" {
			f.Owner = &facts.Owner.ID
			f.Name = path.Base(in.Name())
		}
		facts.Project.Files = append(facts.Project.Files, f)
	}
}

func accessOf(f *projectfiles.File) string {
	switch {
	case f.Access == script.Read:
		return prov.AccessRead
	case f.IsReplaced:
		return prov.AccessReplaced
	}
	return prov.AccessUnknown
}
