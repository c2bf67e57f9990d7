package crate

import (
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// A study also has the steps whose outputs a script only may have read, such as a discarded trial. An author removes such
// a step by excluding these outputs.

// stepUse is why one step depends on an earlier one.
type stepUse struct {
	isCertain bool
	maybeRead set // names of the files that are not excluded
}

// useFinder gets the jobs in the order of their steps. It also fills survey.isPassedOn.
type useFinder struct {
	*Export
	all    []map[int]*stepUse // of each step, by the earlier steps
	stepOf map[string]int     // by job
	isSeen map[*userapi.FileGroup]bool
}

// useOf returns how the current step uses the step of a job.
func (u *useFinder) useOf(job string) *stepUse {
	uses := u.all[len(u.all)-1]
	if uses[u.stepOf[job]] == nil {
		uses[u.stepOf[job]] = &stepUse{maybeRead: set{}}
	}
	return uses[u.stepOf[job]]
}

func (u *useFinder) addJob(step int, j *userapi.JobRecord) {
	u.stepOf[j.ID] = step
	for _, in := range j.Inputs {
		if in.From == nil || in.Again {
			continue
		}
		namesHidden := false // no site observes which files of a whole result a job reads
		for _, from := range in.From {
			u.useOf(from.Job).isCertain = true
			namesHidden = namesHidden || u.namesHidden(j, from.Result)
		}
		if !namesHidden {
			continue
		}
		u.isPassedOn[in.SHA256] = true
		for _, f := range in.Files {
			u.isPassedOn[f.SHA256] = true
		}
	}

	for _, g := range j.FileGroups() {
		if !u.isSeen[g] {
			u.isSeen[g] = true
			u.addGroup(j, g)
		}
	}
}

// namesHidden reports whether a job has asked for a hidden file of a result. The record also has the path if it is that
// of the result's only file, so the command of a script decides.
func (u *useFinder) namesHidden(j *userapi.JobRecord, result string) bool {
	names := strings.Split(result, "/")
	i := slices.IndexFunc(names, filelist.IsHiddenOutput)
	if i < 0 {
		return false
	}
	source := u.study.Source(j.Code)
	return source == nil || source.Definition.Script == nil || strings.Contains(source.Definition.Script.Line, "/"+names[i])
}

func (u *useFinder) addGroup(j *userapi.JobRecord, g *userapi.FileGroup) {
	ref := j.Code
	isUpdated := u.updatedBy(j.ID)
	source := u.study.Source(ref)
	for _, f := range g.Files {
		if f.Job == "" {
			continue
		}

		u.isPassedOn[f.SHA256] = true
		name := u.study.NameOf(ref, f.Path)
		if !f.Maybe || isUpdated[f.SHA256] || source == nil || reproduce.IsInCommand(source.Definition, f.Path) {
			u.useOf(f.Job).isCertain = true
		} else if !u.patterns.excludes(named(name, script.ResultPath(source.Definition.Script.Directory, f.Path))) {
			u.useOf(f.Job).maybeRead[name] = true
		}
	}
}

// updatedBy returns the SHA-256 of the files to which a job has appended. Only this machine's record can tell.
func (e *Export) updatedBy(job string) set {
	contents := set{}
	for _, run := range e.runs[job] {
		for _, in := range e.Record.LoadInputs(run).Files {
			contents[in.SHA256] = contents[in.SHA256] || in.IsUpdated
		}
	}
	return contents
}

// findExcludedSteps returns the ids of the steps that no subject needs any more. It notes those that are in doubt.
func (e *Export) findExcludedSteps(uses []map[int]*stepUse) (excluded []string) {
	needs := make([]stepUse, len(uses)) // of all kept steps together
	for step := range needs {
		needs[step] = stepUse{isCertain: e.study.HasSubject(step), maybeRead: set{}}
	}

	isKept := set{}
	e.Report.UnknownSteps = nil
	for step, about := range slices.Backward(e.study.Steps) {
		need := needs[step]
		if !need.isCertain && len(need.maybeRead) == 0 {
			continue
		}

		isKept[about.ID] = true
		if !need.isCertain {
			e.Report.UnknownSteps = append(e.Report.UnknownSteps, study.Title(&about)+": "+project.Some(need.maybeRead.sorted()))
		}
		for earlier, use := range uses[step] {
			needs[earlier].isCertain = needs[earlier].isCertain || use.isCertain
			for name := range use.maybeRead {
				needs[earlier].maybeRead[name] = true
			}
		}
	}

	for _, about := range e.study.Steps {
		if !isKept[about.ID] {
			excluded = append(excluded, about.ID)
		}
	}
	return excluded
}
