package crate

import (
	"maps"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// survey has what the records of all jobs must tell before anything can be decided about a file.
type survey struct {
	projects   map[string]*sentProject // by name@version
	hasExpired set                     // jobs
	isServed   set                     // contents of the larger results that the server still has
	isPassedOn set                     // contents of the results that a later job has named, or may have read in its project
	secretIn   map[string]string       // the name of a secret that a site has found, by SHA-256
	unsearched set                     // has all variables of secrets: true if a job was not searched for one
}

// surveyJobs also finds the subjects, and the uses of the steps.
func (e *Export) surveyJobs(targets []Target) ([]map[int]*stepUse, error) {
	e.survey = survey{
		projects: map[string]*sentProject{}, hasExpired: set{}, isServed: set{}, isPassedOn: set{},
		secretIn: map[string]string{}, unsearched: set{},
	}
	found := map[Target]rocrate.Subject{}
	uses := &useFinder{Export: e, stepOf: map[string]int{}, isSeen: map[*userapi.FileGroup]bool{}}

	for step, about := range e.study.Steps {
		uses.all = append(uses.all, map[int]*stepUse{})
		for j, err := range e.study.Jobs(step) {
			if err != nil {
				return nil, err
			}
			for _, t := range targets {
				if t.Job == j.ID || t.ID == definition.SweepScheme+about.ID {
					found[t] = t.subjectIn(step, j)
				}
			}
			uses.addJob(step, j)
			e.surveyJob(step, j)
		}
	}
	for _, variable := range e.secretIn { // a later step can have copied the value
		e.unsearched[variable] = e.unsearched[variable] || len(e.study.Steps) > 1
	}
	return uses.all, e.setSubjects(targets, found)
}

func (e *Export) surveyJob(step int, j *userapi.JobRecord) {
	if j.Expired {
		e.hasExpired[j.ID] = true
	}
	hasArchive := false // a site does not look into one
	for _, f := range study.Manifest(j) {
		hasArchive = hasArchive || slices.Contains([]string{".gz", ".tgz", ".bz2", ".zip", ".npz"}, project.Ending(f.Path))
		if f.Size >= repeatedBytes && !hasExpired(j, f.Output) && !f.Withheld {
			e.isServed[f.SHA256] = true
		}
	}

	secrets := e.study.Secrets[j.ID]
	maps.Copy(e.secretIn, secrets.Found)

	source := e.study.Source(j.Code)
	if source == nil || source.Definition.Script == nil {
		return
	}
	for _, variable := range source.Definition.Script.Secrets {
		e.unsearched[variable] = e.unsearched[variable] || hasArchive || !slices.Contains(secrets.Searched, variable)
	}
	if e.projects[j.Code] == nil {
		e.projects[j.Code] = e.newProject(step, j.Code)
	}
	e.projects[j.Code].addJob(j)
}

// hasExpired reports whether neither the server nor the site has a result.
func hasExpired(j *userapi.JobRecord, output string) bool {
	isAtSite, stays := j.Stays[output]
	return j.Expired || stays && !isAtSite
}
