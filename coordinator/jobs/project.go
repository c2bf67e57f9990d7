package jobs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file decides who may know what of a script's project; see package projectfiles.

// Projects returns the service that checks no rights. Use MayKnowFile with its answers.
func (s *Service) Projects() *projectfiles.Service { return s.projects }

// Project returns the project of a job as p, who may read the job, may know it.
func (s *Service) Project(v *state.View, p auth.Principal, j *state.Job) (*projectfiles.Project, error) {
	if !ids.IsScript(j.Definition) {
		return new(projectfiles.Project), nil
	}
	project, err := s.projects.Of(v, j)
	if err != nil || s.ReadsSources(p, j) {
		return project, err
	}

	project.Files = slices.DeleteFunc(project.Files, func(f projectfiles.File) bool {
		isHidden := !s.MayKnowFile(v, p, j, &f)
		if isHidden && f.Link != (projectfiles.Link{}) && !f.IsReplaced {
			project.HasHidden = true
		}
		return isHidden
	})
	return project, nil
}

// ReadsSources reports whether p may know everything that a job has received.
func (s *Service) ReadsSources(p auth.Principal, j *state.Job) bool {
	return s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil
}

// MayKnowFile reports whether p, who may read a job, may know a file of its project. To share a job does not share the
// outputs of other jobs, or the names of files that may only have lain next to the script.
func (s *Service) MayKnowFile(v *state.View, p auth.Principal, j *state.Job, f *projectfiles.File) bool {
	if f.Job == "" {
		isOwnFile := f.HasSources && !f.IsUntraced
		return isOwnFile && f.Access == script.Read || s.ReadsSources(p, j)
	}
	isReadable, err := s.MayReadResult(v, p, j, f.Job, f.Result)
	return isReadable && err == nil
}

// mayReadRowFiles is MayReadInput for the files of a row, which can be the outputs of other jobs.
func (s *Service) mayReadRowFiles(v *state.View, p auth.Principal, j *state.Job, in *command.Input) (bool, error) {
	links, err := s.projects.LinksOfInput(v, j, in)
	for link := range links {
		if !s.MayKnowFile(v, p, j, &projectfiles.File{Link: link}) {
			return false, nil
		}
	}
	return err == nil, err
}

// Git returns the git commit of a script's job, or nil.
func (s *Service) Git(j *Job) (git *userapi.Git, err error) {
	if j.Spec.Sources == "" {
		return nil, nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		record, err := v.Sources(j.Job.Definition, j.DefinitionVersion, j.Spec.Sources)
		if record.GetCommit() != "" {
			git = &userapi.Git{Commit: record.Commit, Modified: record.Modified}
		}
		return err
	})
	return git, err
}

// StoreSources checks and stores the sources for jobs of name@version, a script of p.
func (s *Service) StoreSources(
	ctx context.Context, p auth.Principal, ref string, asked *userapi.ScriptSources,
) (*userapi.StoredSources, error) {
	found, err := s.cfg.Definitions.Find(p, ref)
	if err != nil {
		return nil, err
	}
	d := found.Record
	if !ids.IsScriptOf(d.Name, p.Owner()) {
		return nil, fmt.Errorf("%w: you have no such script", command.ErrNotFound)
	}
	if err := meter.From(ctx).Take(projectfiles.CheckMemory(d, asked)); err != nil {
		return nil, err
	}

	var sources *projectfiles.Sources
	var retracted []RetractedFile
	mayRead := func(j *state.Job) bool { return s.cfg.Guard.Allow(p.WithoutPublic(), auth.ReadJob, auth.Job(j)) == nil }
	err = s.view(ctx, func(v *state.View) error {
		var files []projectfiles.File
		if sources, files, err = s.projects.Check(v, d, asked, mayRead); err != nil {
			return err
		}
		retracted, err = s.RetractedFiles(v, p, files)
		return err
	})
	if err != nil {
		return nil, err
	}

	id, err := s.saveSources(ctx, p, d, sources, asked.DirectoryRanks)
	stored := &userapi.StoredSources{ID: id, Warnings: RetractionWarnings(retracted)}
	for _, r := range retracted {
		stored.Retracted = append(stored.Retracted, r.File.Path)
	}
	return stored, err
}

func (s *Service) saveSources(
	ctx context.Context, p auth.Principal, d *state.Definition, sources *projectfiles.Sources, ranks []uint32,
) (id string, _ error) {
	text, err := json.Marshal(sources)
	if err != nil {
		return "", err
	}
	var origin string
	if len(ranks) > 0 {
		origin = filelist.Hash(text)
		sources.DirectoryRanks = ranks
		if text, err = json.Marshal(sources); err != nil {
			return "", err
		}
	}
	stored, err := s.cfg.Files.Put(ctx, bytes.NewReader(text), int64(len(text)))
	if err != nil {
		return "", err
	}

	body := &command.StoreSources{
		Name: d.Name, Version: d.Version, Sha256: stored.SHA256, Size: stored.Size,
		Makers: state.ShortenMakers(sources.Makers()), HasRows: len(sources.Rows) > 0,
		DirectoryRanks: sources.DirectoryRanks, Origin: origin,
	}
	if sources.Git != nil {
		body.Commit = sources.Git.Commit
		body.Modified = sources.Git.Modified
	}
	_, err = command.Do(ctx, s.cfg.Log, p.Command(body))
	return stored.SHA256, err
}
