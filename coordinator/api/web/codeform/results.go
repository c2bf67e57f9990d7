package codeform

import (
	"path"
	"slices"

	"consort/coordinator/api/page"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/uws"
)

// recentResults is of how many jobs a list of results has those that an input can use.
const recentResults = 20

// resultList has what an input can use from earlier jobs.
type resultList struct {
	Choices []choice
	HasMore bool // older jobs were not looked at
	Sweeps  []choice
}

func (l *resultList) sweeps() []choice {
	if l == nil {
		return nil
	}
	return l.Sweeps
}

// choose marks a result as chosen, and reports whether the list has it. Only one can be chosen.
func (l *resultList) choose(reference string) bool {
	if l == nil || slices.ContainsFunc(l.Choices, func(c choice) bool { return c.Chosen }) {
		return false
	}
	i := slices.IndexFunc(l.Choices, func(c choice) bool { return c.Value == reference })
	if i >= 0 {
		l.Choices[i].Chosen = true
	}
	return i >= 0
}

// findResults returns results of the user's newest jobs that match the search of each input. With onlyNew, it leaves
// out the inputs whose list the form has already.
func (f *codeForm) findResults(a *answers, onlyNew bool) map[string]*resultList {
	found := map[string]*resultList{}
	bySearch := map[string]*foundJobs{}
	for i := range f.code.Inputs {
		in, answer := &f.code.Inputs[i], a.inputs[f.code.Inputs[i].Name]
		if !in.Takes(definition.FromJob) || onlyNew && !answer.hasNewSearch {
			continue
		}
		if bySearch[answer.search] == nil {
			bySearch[answer.search] = f.findJobs(answer.search)
		}
		found[in.Name] = f.usableResults(in, bySearch[answer.search])
		found[in.Name].Sweeps = f.sweepResults(in, answer.sweep)
	}
	return found
}

// foundJobs are jobs that have results, or will have some.
type foundJobs struct {
	jobs    []*jobs.Job
	hasMore bool
}

// findJobs returns the newest jobs that match a search. Only a search finds the jobs of sweeps. After an error there
// are none; the user can still type a reference.
func (f *codeForm) findJobs(search string) *foundJobs {
	newest, err := f.Jobs.Page(f.ctx, f.user, jobs.Query{
		Phases: []string{string(uws.Completed), string(uws.Queued), string(uws.Executing), string(uws.Suspended)},
		Search: search, WithoutRows: search == "", Limit: recentResults,
	})
	if err != nil {
		return new(foundJobs)
	}
	found := &foundJobs{hasMore: newest.Next != ""}
	for _, head := range newest.Jobs {
		if j, err := f.Jobs.Get(f.ctx, f.user, "", head.Id); err == nil {
			found.jobs = append(found.jobs, j)
		}
	}
	return found
}

func (f *codeForm) usableResults(in *definition.Input, found *foundJobs) *resultList {
	list := &resultList{HasMore: found.hasMore}
	for _, j := range found.jobs {
		outputs, of := j.Results.GetOutputs(), " of "+page.JobTitle(j.Job)
		if len(j.Spec.Inputs) > 0 && j.Spec.Inputs[0].FileName != "" {
			of += " (" + j.Spec.Inputs[0].FileName + ")"
		}
		if !uws.Phase(j.Phase).Final() {
			outputs, of = declaredOutputs(j.Definition), of+", when it has completed"
		}
		for _, out := range outputs {
			if canUse(f.code.Format, in, out) {
				reference := definition.ResultScheme + j.Id + "/" + out.Id
				list.Choices = append(list.Choices, choice{Value: reference, Title: resultLabel(out) + of})
			}
		}
	}
	return list
}

// declaredOutputs returns the results that a job of a code will have.
func declaredOutputs(d *definition.Definition) (outputs []*command.Output) {
	for _, o := range d.Outputs {
		outputs = append(outputs, &command.Output{
			Id: o.Name, FileName: o.Name, ContentType: o.ContentType, Collection: o.IsCollection(),
		})
	}
	return outputs
}

func resultLabel(out *command.Output) string {
	if out.Folder {
		return fileLabel(out.FileName+"/", out.Size)
	}
	if out.Collection {
		return out.Id
	}
	return fileLabel(path.Base(out.FileName), out.Size)
}

// canUse reports whether an input can use a result: its content type, without parameters such as charset, and its
// number of files. From format 2, every input takes a collection. The type of a folder is not known, so it always
// fits.
func canUse(format int, in *definition.Input, out *command.Output) bool {
	if out.Folder {
		return format >= 2
	}
	return in.IsMeantFor(out.ContentType) && (!out.Collection || in.Multiplicity.Many() || format >= 2)
}
