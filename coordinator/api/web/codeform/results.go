package codeform

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/usertext"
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
		of += " · " + distinguish(j, found.jobs)
		for _, out := range outputs {
			if page.CanUse(f.code.Format, in, out) {
				reference := definition.ResultScheme + j.Id + "/" + out.Id
				list.Choices = append(list.Choices, choice{Value: reference, Title: resultLabel(out) + of})
			}
		}
	}
	return list
}

// distinguish returns what tells a job from others: the values that differ among the jobs of its code, its time and the
// start of its id. An option cannot have a time element, so the time is in UTC.
func distinguish(j *jobs.Job, all []*jobs.Job) string {
	const maxValue, maxValues = 30, 100
	var differing []string
	if slices.ContainsFunc(all, func(o *jobs.Job) bool { return sameCode(j, o) && o.DefinitionVersion != j.DefinitionVersion }) {
		differing = append(differing, "version "+j.DefinitionVersion)
	}

	differs := differingValues(j, all)
	for value := range j.Values.All() {
		if differs[value.Name] {
			text := cmp.Or(strings.Join(value.Values, " "), "“”")
			differing = append(differing, value.Name+" "+usertext.Shorten(text, maxValue))
		}
	}

	text := time.UnixMicro(j.CreatedUs).UTC().Format("2 Jan 15:04 UTC") + " · " + j.Id[:11]
	if differing == nil {
		return text
	}
	return usertext.Shorten(strings.Join(differing, ", "), maxValues) + " · " + text
}

func sameCode(a, b *jobs.Job) bool { return a.Job.Definition == b.Job.Definition }

// differingValues returns the parameters of a job for which another job of its code has another value. It leaves out
// secrets.
func differingValues(j *jobs.Job, all []*jobs.Job) map[string]bool {
	own := publicValues(j)
	differs := map[string]bool{}
	for _, other := range all {
		if !sameCode(j, other) {
			continue
		}
		theirs := publicValues(other)
		for name, values := range own {
			differs[name] = differs[name] || !slices.Equal(values, theirs[name])
		}
	}
	return differs
}

func publicValues(j *jobs.Job) map[string][]string {
	values := map[string][]string{}
	for value := range j.Values.All() {
		if !value.Secret {
			values[value.Name] = value.Values
		}
	}
	return values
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
