package reproduce

import (
	"fmt"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/ids"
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

// findUses returns the uses of each step, by the earlier steps.
func (e *Export) findUses() (all []map[int]*stepUse, _ error) {
	stepOf := map[string]int{}
	for step := range e.study.Steps {
		uses := map[int]*stepUse{}
		useOf := func(job string) *stepUse {
			if uses[stepOf[job]] == nil {
				uses[stepOf[job]] = &stepUse{maybeRead: set{}}
			}
			return uses[stepOf[job]]
		}

		isSeen := map[*userapi.FileGroup]bool{}
		for j, err := range e.study.Jobs(step) {
			if err != nil {
				return nil, err
			}
			stepOf[j.ID] = step

			for _, in := range j.Inputs {
				for _, from := range in.From {
					useOf(from.Job).isCertain = true
				}
			}
			for _, g := range j.FileGroups() {
				if !isSeen[g] {
					isSeen[g] = true
					e.addUses(j.Code, g, useOf)
				}
			}
		}
		all = append(all, uses)
	}
	return all, nil
}

func (e *Export) addUses(ref string, g *userapi.FileGroup, useOf func(job string) *stepUse) {
	source := e.study.Source(ref)
	for _, f := range g.Files {
		name := e.study.NameOf(ref, f.Path)
		e.addLandmark(f.Job, landmark{name, f.Result})

		switch {
		case f.Job == "":
		case !f.Maybe || source == nil || isInCommand(source.Definition, f.Path):
			useOf(f.Job).isCertain = true
		case !e.patterns.excludes(name, script.ResultPath(source.Definition.Script.Directory, f.Path)):
			useOf(f.Job).maybeRead[name] = true
		}
	}
}

// findExcludedSteps returns the ids of the steps that no subject needs any more. It notes those that are in doubt.
func (e *Export) findExcludedSteps() (excluded []string, _ error) {
	uses, err := e.findUses()
	if err != nil {
		return nil, err
	}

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
	return excluded, nil
}

// findSavedTables adds a gap for each table of a sweep that a job has got as a file. The server writes such tables on
// request, so it cannot recognise them.
func (e *Export) findSavedTables() error {
	const most = 20

	gaps := set{}
	try := func(name, sha string) {
		if sweep := e.SweepOfTable(sha); sweep != "" && sha != ids.EmptySHA256 {
			gaps[fmt.Sprintf("a step is missing: %s is a saved table of the sweep %s; to link the sweep, give the "+
				"job sweep:%[2]s as its input", study.WithoutKeys(name), sweep)] = true
		}
	}

	for _, p := range e.projects {
		for _, f := range p.files {
			isInput := f.use == script.Read || f.use == script.MaybeRead && f.whyNot == ""
			if isInput && !f.isProduced {
				try(f.name, f.SHA256)
			}
		}
	}
	for sha, name := range e.uploads {
		try(name, sha)
	}

	texts := gaps.sorted()[:min(len(gaps), most)]
	e.study.Gaps = append(e.study.Gaps, texts...)
	e.study.Warnings = append(e.study.Warnings, texts...)
	return nil
}
