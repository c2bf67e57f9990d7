package jobs

import (
	"cmp"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/shared/userapi"
)

// Asked returns the part of a job's view that shows its request, which is what userapi.Repeat reads. The inputs have no
// URL for a download.
func (j *Job) Asked() userapi.Job {
	r := shape.Resources(j.Spec.Resources)
	view := userapi.Job{
		ID: j.Id, Owner: j.Owner, Phase: j.Phase,
		Definition: j.Job.Definition, DefinitionVersion: j.DefinitionVersion, DefinitionDigest: j.Digest,
		Command:    j.Definition.CommandLine(),
		Parameters: j.parameterViews(), Inputs: j.inputViews(),
		Resources: userapi.Resources{
			Nodes: max(1, r.Nodes), Tasks: r.TotalTasks(), Cores: max(1, r.Cores), GPUs: r.GPUs,
			MemoryBytes: r.MemoryBytes, ScratchBytes: r.ScratchBytes,
		},
	}
	if !j.hidesSources {
		view.Sources = j.Spec.Sources
	}
	for _, in := range j.GoneInputs {
		view.GoneInputs = append(view.GoneInputs, userapi.GoneInput{Name: in.Name, FileName: in.FileName, FromJob: in.FromJob})
	}
	view.LeftToSlurm = j.Definition.IsLeftToSlurm()
	view.SlurmKeepsQueue = j.ForSlurm && !j.Waiting
	j.showSettings(&view)
	return view
}

// parameterViews returns the parameters of a job. Secrets have no values.
func (j *Job) parameterViews() []userapi.Parameter {
	views := []userapi.Parameter{}
	for v := range j.Values.All() {
		p := userapi.Parameter{
			Name: v.Name, Default: v.Default, Secret: v.Secret, Unit: j.Definition.ParameterOfValue(v.Name).Unit,
		}
		if !v.Secret {
			p.Values = v.Values
		}
		views = append(views, p)
	}
	for _, name := range j.GivenSecrets() {
		views = append(views, userapi.Parameter{Name: name, Secret: true})
	}
	return views
}

func (j *Job) inputViews() []userapi.Input {
	views := []userapi.Input{}
	for _, in := range j.Spec.Inputs {
		view := userapi.Input{
			Name: in.Name, Source: "upload", FileName: in.FileName, SHA256: in.Sha256, Size: in.Size,
			ContentType: in.ContentType, FromJob: in.FromJob, FromResult: in.FromResult,
			Folder: in.Folder != nil, Files: in.GetFolder().GetFiles(), Awaited: in.Awaits() != "",
		}
		switch {
		case in.Gathering != nil && in.FromJob == "":
			view.Source, view.FromSweep = "sweep", ReferenceOf(in)
		case in.Source == command.Input_JOB, in.IsAwaited():
			view.Source = "job"
		case in.Source == command.Input_URL:
			view.Source = "url"
		}
		view.FromURL = cmp.Or(in.Url, in.FormerUrl)
		views = append(views, view)
	}
	return views
}
