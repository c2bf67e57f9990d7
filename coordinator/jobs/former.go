package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// This file finds imported jobs and their files by the ids that they had in another system.

var errGone = errors.New("the job was imported without this file")

// takeGoneInputs fills GoneInputs, so that Spec.Inputs has only files.
func (j *Job) takeGoneInputs() {
	for i, in := range j.Spec.GetInputs() {
		if in.Gone {
			j.GoneInputs = append(j.GoneInputs, in)
			j.gonePlaces = append(j.gonePlaces, i)
		}
	}
	if j.GoneInputs != nil {
		j.Spec.Inputs = slices.DeleteFunc(j.Spec.Inputs, (*command.Input).GetGone)
	}
}

// InputsAsGiven returns Spec.Inputs and GoneInputs, in the order in which the job got them.
func (j *Job) InputsAsGiven() []*command.Input {
	all := slices.Clone(j.Spec.Inputs)
	for i, in := range j.GoneInputs {
		all = slices.Insert(all, j.gonePlaces[i], in)
	}
	return all
}

// goneFrom returns how many files of an input the job was imported without.
func (j *Job) goneFrom(input string) (files int) {
	for _, in := range j.GoneInputs {
		if in.Name == input {
			files++
		}
	}
	return files
}

// IncompleteInputs returns the names of the inputs that have GoneInputs.
func (j *Job) IncompleteInputs() (names []string) {
	for _, in := range j.GoneInputs {
		if !slices.Contains(names, in.Name) {
			names = append(names, in.Name)
		}
	}
	return names
}

// goneNotes names the inputs and results that lack files since the job was imported.
func (j *Job) goneNotes() (notes siteapi.Notes) {
	add := func(what string, gone, left int64) {
		text := fmt.Sprintf("%s was imported without %d of its %d files", what, gone, gone+left)
		notes = append(notes, siteapi.Note{Text: text})
	}
	for _, name := range j.IncompleteInputs() {
		var left int64
		for _, in := range j.Spec.Inputs {
			if in.Name == name {
				left++
			}
		}
		add("input "+name, int64(j.goneFrom(name)), left)
	}
	for _, o := range j.Results.Recorded() {
		if o.GoneFiles > 0 {
			add("result "+o.Id, o.GoneFiles, o.Files)
		}
	}
	return notes
}

// IDOf returns the id of the job that has a former id. Any other text is returned as it is. It checks no right: the
// function that gets the id does.
func (s *Service) IDOf(ctx context.Context, id string) (string, error) {
	err := s.view(ctx, func(v *state.View) error {
		former, err := v.FormerJob(id)
		if err != nil {
			return ignoreNotFound(err)
		}
		if _, err := v.JobOrDeleted(id); err != nil { // a former id never hides a job
			id = former.Job
		}
		return nil
	})
	return id, err
}

// OpenFormerFile opens the result or input with a former id, if p may read its job. The caller closes it.
func (s *Service) OpenFormerFile(ctx context.Context, p auth.Principal, formerID string) (*File, error) {
	f, j, err := s.formerFile(ctx, formerID)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)); err != nil {
		return nil, err
	}
	err = s.view(ctx, func(v *state.View) error {
		private, err := s.withheldFrom(v, p, j)
		if f.Source == command.Input_JOB && private.IsIn(f.FromResult) {
			return state.ErrNotFound
		}
		if f.Source != command.Input_JOB && !s.openingFor(p, j).has(InputName(f)) {
			return errInputNotPublic
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if f.Gone {
		return nil, fmt.Errorf("%w: %w", command.ErrNotFound, errGone)
	}
	return s.openFile(&Job{Job: j}, f.FileName, f.Sha256, f.Size, f.ContentType)
}

// FormerFileReference returns "consort:<job>/…" for the file with a former id. The rights are checked when the reference
// is used.
func (s *Service) FormerFileReference(ctx context.Context, formerID string) (string, error) {
	f, j, err := s.formerFile(ctx, formerID)
	if err != nil {
		return "", err
	}
	if f.Name == "" && f.Source == command.Input_UPLOAD {
		return "", fmt.Errorf("%w: no job has used this upload; download it and send it again", command.ErrNotFound)
	}
	if f.Source == command.Input_JOB {
		return definition.ResultScheme + j.Id + "/" + f.FromResult, nil
	}
	return definition.ResultScheme + j.Id + "/" + definition.InputPrefix + f.Name + "/" + f.FileName, nil
}

func (s *Service) formerFile(ctx context.Context, formerID string) (f *command.Input, j *state.Job, err error) {
	err = s.view(ctx, func(v *state.View) error {
		f, j, err = v.FormerFile(formerID)
		return err
	})
	return f, j, err
}

// FormerLog returns a log of an imported job, or a file of the provenance that the other system wrote. It is nil if the
// job has none with this name, which is one of userapi.ImportedLogs.
func (j *Job) FormerLog(name string) *command.LogFile {
	logs := j.Spec.GetFormerLogs()
	if i := slices.IndexFunc(logs, func(l *command.LogFile) bool { return l.Name == name }); i >= 0 {
		return logs[i]
	}
	return nil
}

// OpenFormerLog opens a FormerLog. A job that was archived here keeps only those with provenance. The caller
// closes it.
func (s *Service) OpenFormerLog(j *Job, name string) (*File, error) {
	l := j.FormerLog(name)
	switch {
	case l == nil:
		return nil, fmt.Errorf("%w: the job was imported without the file %.40q", command.ErrNotFound, name)
	case !state.IsFormerProvenance(l) && !j.HasLogs():
		return s.openFile(j, name, l.Sha256, l.Size, userapi.ImportedLogs[name])
	}
	f, err := s.cfg.Files.Open(l.Sha256)
	if err != nil {
		return nil, fmt.Errorf("open %s of job %s: %w", name, j.Id, err)
	}
	return &File{Reader: f, Name: name, ContentType: userapi.ImportedLogs[name], SHA256: l.Sha256, Size: l.Size}, nil
}
