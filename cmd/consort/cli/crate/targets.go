package crate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/shared/prov"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Target is a file, a job or a sweep for which a crate is made.
type Target struct {
	Name   string // as the user has typed it
	ID     string // for userapi.Client.Study
	Job    string // empty for a sweep
	Result string // of that job, also with a path; empty for all
	Local  string // the absolute path of a file on the user's disk
	SHA256 string // of that file
}

// studyIDs returns one identifier for each job or sweep.
func studyIDs(targets []Target) (all []string, _ error) {
	if len(targets) > rocrate.MaxSubjects {
		return nil, fmt.Errorf("a crate can be made for up to %d files; name their jobs instead", rocrate.MaxSubjects)
	}

	for _, t := range targets {
		id := t.ID
		if t.Job != "" && len(targets) > 1 {
			id = prov.JobID(t.Job).String()
		}
		if !slices.Contains(all, id) {
			all = append(all, id)
		}
	}

	if len(all) > userapi.MaxStudyIDs {
		return nil, fmt.Errorf("the files come from %d jobs, and the limit is %d; for the rows of a sweep, write sweep:NAME",
			len(all), userapi.MaxStudyIDs)
	}
	return all, nil
}

// setSubjects gets what the study has for each target.
func (e *Export) setSubjects(targets []Target, found map[Target]rocrate.Subject) error {
	e.subjects = map[rocrate.Subject]string{}
	for _, t := range targets {
		subject, isFound := found[t]
		if !isFound && len(targets) > 1 {
			return errors.New("the server did not return the steps that led to " + t.Name)
		}
		if isFound && !slices.Contains(e.study.Subjects, subject) {
			e.study.Subjects = append(e.study.Subjects, subject)
			e.subjects[subject] = t.Local
		}
	}
	return nil
}

// subjectIn returns the whole step unless the target is one file.
func (t Target) subjectIn(step int, j *userapi.JobRecord) rocrate.Subject {
	output, member, _ := strings.Cut(t.Result, "/")
	files := slices.DeleteFunc(study.Manifest(j), func(f userapi.RecordFile) bool {
		isOtherContent := t.SHA256 != "" && f.SHA256 != t.SHA256
		isOtherMember := member != "" && f.Path != member
		return f.Output != output || isOtherMember || isOtherContent
	})

	if len(files) != 1 || files[0].SHA256 == "" {
		return rocrate.Subject{Step: step}
	}
	return rocrate.Subject{Step: step, Job: j.ID, Output: output, Path: files[0].Path}
}
