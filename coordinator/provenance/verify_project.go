package provenance

import (
	"bytes"
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// checkReads compares the reads that a site has signed with those of the state. A cluster at an older feature level has
// stored none.
func checkReads(r *Report, what string, a *state.Attempt, p *siteapi.FragmentPayload) {
	stored := a.GetFacts().GetFiles().GetReads()
	if stored == nil {
		return
	}
	isSame := p.Facts.Files != nil && bytes.Equal(p.Facts.Files.Reads, stored)
	r.add(what+": files that the script has read", isSame, choose(isSame, "as signed", "the site signed other "+
		"files than the server has recorded"))
}

// checkProject checks the files that a script has read in its project, and the record of where they come from.
func (s *Service) checkProject(ctx context.Context, p auth.Principal, r *Report, j *jobs.Job) error {
	if sources := j.Spec.Sources; sources != "" {
		problem, err := s.checkContent(ctx, sources)
		if err != nil {
			return err
		}
		r.add("project: git commit and earlier jobs", problem == "", choose(problem == "", "unchanged", problem))
		if problem != "" {
			return nil
		}
	}

	memory := newSearchMemory(ctx)
	defer memory.release()
	project, err := s.viewProject(ctx, p, j, memory, false)
	if content.IsUnreadable(err) {
		r.add("inputs from the project: content", false, "the list of these files cannot be read")
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.addEarlierWarnings(ctx, p, j, project); err != nil {
		return err
	}
	for _, warning := range project.Warnings {
		r.addRemark("project", warning)
	}

	var files []storedFile
	for _, in := range project.Inputs {
		if in.Size > 0 && !in.IsOfRow { // the files of a row are checked with its input
			files = append(files, storedFile{what: in.Name(), sha: in.SHA256})
		}
	}
	if len(files) == 0 || uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	return s.checkResultFiles(ctx, r, "inputs from the project", &command.Output{Collection: true}, files)
}
