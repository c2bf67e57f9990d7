package rocrate

import (
	"fmt"
	"slices"

	"consort/shared/study"
	"consort/shared/userapi"
)

// Subject is what an author has exported a crate for: one result file, or all results of a step.
type Subject struct {
	Step int `json:"step"` // counts from 0

	// These are empty for a whole step.
	Job    string `json:"job,omitempty"`
	Output string `json:"output,omitempty"`
	Path   string `json:"path,omitempty"` // as in the job's results
}

// MaxSubjects limits Study.Subjects.
const MaxSubjects = 1000

// IsFile reports whether the author has named one file.
func (s Subject) IsFile() bool { return s.Job != "" }

// Names reports whether the subject is this very result of a job.
func (s Subject) Names(job string, f userapi.RecordFile) bool {
	return s.Job == job && s.Output == f.Output && s.Path == f.Path
}

// AllSubjects is never empty. Older crates state no subjects, and are about their last step.
func (s *Study) AllSubjects() []Subject {
	if len(s.Subjects) == 0 {
		return []Subject{{Step: len(s.Steps) - 1}}
	}
	return s.Subjects
}

// HasSubject reports whether a step has a subject, or is another part of such a step's sweep.
func (s *Study) HasSubject(step int) bool {
	return slices.ContainsFunc(s.AllSubjects(), func(subject Subject) bool { return s.Steps[subject.Step].ID == s.Steps[step].ID })
}

// checkSubjects needs the results of all jobs.
func (c *checker) checkSubjects() error {
	for _, subject := range c.Subjects {
		file := userapi.RecordFile{Output: subject.Output, Path: subject.Path}
		_, isResult := slices.BinarySearchFunc(c.results[subject.Job], file, study.CompareFiles)
		if subject.IsFile() && (!isResult || c.stepOf[subject.Job] != subject.Step) {
			return fmt.Errorf("the file %s lists %.200q as a main result (subject), but that is not a result of "+
				"its step", studyFile, subject.Path)
		}
	}
	return nil
}
