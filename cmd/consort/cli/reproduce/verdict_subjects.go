package reproduce

import (
	"cmp"
	"fmt"

	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// SubjectVerdict is about a file or a whole step for which the crate was made.
type SubjectVerdict struct {
	Step   int  `json:"step"` // counts from 1
	IsStep bool `json:"isStep,omitempty"`
	FileVerdict
}

// Subjects returns their verdicts, after all steps have run.
func (r *Run) Subjects() (all []SubjectVerdict, _ error) {
	isListed := map[int]bool{}
	for _, subject := range r.Crate.AllSubjects() {
		if subject.IsFile() {
			f, err := r.fileSubject(subject)
			if err != nil {
				return nil, err
			}
			all = append(all, SubjectVerdict{Step: subject.Step + 1, FileVerdict: f})
			continue
		}
		for i, part := range r.Crate.Steps {
			if part.ID == r.Crate.Steps[subject.Step].ID && !isListed[i] {
				isListed[i] = true
				all = append(all, SubjectVerdict{Step: i + 1, IsStep: true, FileVerdict: r.Steps[i].asSubject()})
			}
		}
	}
	return all, nil
}

func (s *Step) asSubject() FileVerdict {
	v := FileVerdict{Name: s.Title, Word: s.publishedWord()}
	if s.Ran() < s.Jobs {
		v.Reason = fmt.Sprintf("%d of %s ran", s.Ran(), study.Count(s.Jobs, "job"))
	}
	for _, f := range s.Files {
		v.AuthorsCopy = cmp.Or(v.AuthorsCopy, f.AuthorsCopy)
	}
	return v
}

// publishedWord is the verdict on a step without the files that a crate of a whole step is not made for.
func (s *Step) publishedWord() Word {
	if s.Word != Different || len(s.Failures) > 0 {
		return s.Word
	}
	word := NotCompared
	for _, f := range s.Files {
		if !f.isUnpublished && f.Word.outranks(word) {
			word = f.Word
		}
	}
	return word
}

func (r *Run) fileSubject(subject rocrate.Subject) (FileVerdict, error) {
	step := r.Steps[subject.Step]
	for _, f := range step.Files {
		if subject.Names(f.job, f.recorded) {
			return f, nil
		}
	}

	for j, err := range r.Crate.Jobs(subject.Step) {
		if err != nil {
			return FileVerdict{}, err
		}
		if _, hasRun := r.results[j.ID]; j.ID != subject.Job || hasRun {
			continue
		}
		f := r.newFileVerdict(subject.Step, j, userapi.RecordFile{Path: subject.Path})
		if len(step.Obstacles) == 0 {
			return f.with(NotRun, "the file's row is not in the sample chosen by --rows"), nil
		}
		return f.with(NotRun, fmt.Sprintf("the file's job did not run; see step %d", subject.Step+1)), nil
	}
	return FileVerdict{Name: subject.Path, Word: NotCompared, Reason: "the crate has no record of such a file"}, nil
}

// FiguresFirst returns the files in the order in which a reader wants to see them.
func (v *Verdict) FiguresFirst() []FileVerdict {
	var figures, others []FileVerdict
	for _, f := range v.Files {
		if rocrate.IsFigure(f.Name) {
			figures = append(figures, f)
		} else {
			others = append(others, f)
		}
	}
	return append(figures, others...)
}

const inputNotMade = "the step uses the author's copy, because the earlier step did not produce the input this time"

// authorsCopy names an intermediate file that a job, or one before it, has got from the crate and not from a new job.
func (r *Run) authorsCopy(step *Step, j *row) (name string) {
	for f := range j.ProjectFiles() {
		if _, _, whyNot := r.newVersion(f); whyNot != "" && !f.Replaced {
			return r.Crate.NameOf(j.Code, f.Path)
		}
		name = cmp.Or(name, r.copies[f.Job])
	}
	for _, in := range j.Inputs {
		for _, from := range in.From {
			if _, hasRun := r.results[from.Job]; !hasRun || step.isNoted[[2]string{inputNotMade, in.Name}] {
				return cmp.Or(in.FileName, in.Name)
			}
			name = cmp.Or(name, r.copies[from.Job])
		}
	}
	return name
}

// givenContents names the author's files that the new job j has read, by their SHA-256. A result with such a content
// may be only a copy.
func (r *Run) givenContents(old, j *userapi.JobRecord) map[string]string {
	names := map[string]string{}
	for f := range j.ProjectFiles() {
		if f.Job == "" && !f.Maybe && f.Size > 0 {
			names[f.SHA256] = r.Crate.NameOf(old.Code, f.Path)
		}
	}
	return names
}
