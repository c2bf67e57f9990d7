package jobs

import (
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/userapi"
)

// checkRetracted returns the identifiers (ent:…) of the retracted files among some inputs. It fails if there are any,
// unless the request allows them.
func (s *Service) checkRetracted(p auth.Principal, r Request, c *checked, inputs []*command.Input) ([]string, error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	var found, copied []string
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if some, _, err := v.Retractions(nil, 1); err != nil || len(some) == 0 {
			return err
		}
		if found, err = v.RetractedInputs(withAwaitedResults(v, inputs)); err != nil {
			return err
		}
		copied, err = s.retractedUploads(v, p, c, inputs)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("look for retracted inputs: %w", err)
	}

	found = slices.Compact(slices.Sorted(slices.Values(append(found, copied...))))
	for i, local := range found {
		found[i] = prov.QName{Prefix: "ent", Local: local}.String()
	}
	if found == nil || r.AllowsRetracted {
		return found, nil
	}

	return nil, refuseRetracted(RetractionDoubts(found))
}

// withAwaitedResults adds the results that awaited inputs would get now. A row can await a job that has completed.
func withAwaitedResults(v *state.View, inputs []*command.Input) []*command.Input {
	all := slices.Clone(inputs)
	for _, in := range inputs {
		if in.Source != command.Input_AWAITED {
			continue
		}
		j, err := v.Job(in.FromJob)
		for err == nil && j.ReplacedBy != "" {
			j, err = v.Job(j.ReplacedBy)
		}
		if err == nil { // otherwise the new job fails
			mayBeCollection := new(command.Folder)
			all = append(all, &command.Input{Source: command.Input_JOB, FromJob: j.Id, FromResult: in.FromResult, Folder: mayBeCollection})
		}
	}
	return all
}

// CheckProject fails if new jobs of a script would get a retracted file of its stored project. ref is name@version,
// sources is as in CreateRequest, and inputs has the SHA-256 of the inputs of these jobs.
func (s *Service) CheckProject(p auth.Principal, ref, sources string, inputs []string) error {
	name, version, _ := strings.Cut(ref, "@")
	if !ids.IsScript(name) {
		return nil
	}
	var problems []definition.Problem
	err := s.cfg.State.View(func(v *state.View) error {
		all, err := s.Retractions(v, p)
		if err != nil || all.IsEmpty() {
			return err
		}
		d, err := v.Definition(name, version)
		if err != nil {
			return err
		}
		if sources != "" {
			if _, err := v.Sources(name, version, sources); err != nil {
				return ignoreNotFound(err) // the command refuses them
			}
		}

		files, err := s.projects.Planned(v, d, sources, inputs)
		for _, warning := range RetractionWarnings(all.Among(files)) {
			problems = append(problems, definition.Problem{Name: "project", Why: warning})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("look for retracted files: %w", err)
	}
	if problems == nil {
		return nil
	}
	return refuseRetracted(problems)
}

func (s *Service) checkProjectOf(p auth.Principal, r CreateRequest, body *command.CreateJob) error {
	if r.AllowsRetracted || r.AllowsRetractedInProject {
		return nil
	}
	var inputs []string
	for _, in := range body.Inputs {
		inputs = append(inputs, in.Sha256)
	}
	return s.CheckProject(p, body.Definition+"@"+body.Version, body.Sources, inputs)
}

func refuseRetracted(problems []definition.Problem) error {
	for i := range problems {
		problems[i].Why += "; to use it all the same, add --allow-retracted, or " + userapi.AllowRetractedField + "=true in UWS"
		problems[i].Retracted = true
	}
	return &InvalidError{problems}
}

// retractedUploads returns the retracted entities whose content is uploaded again.
func (s *Service) retractedUploads(v *state.View, p auth.Principal, c *checked, inputs []*command.Input) (found []string, _ error) {
	uploads := c.uploadsByContent(inputs)
	if len(uploads) == 0 {
		return nil, nil
	}

	all := s.NoRetractions(v, p)
	err := v.EachRetraction(func(r *state.Retraction) error {
		if uploads[r.Sha256] == nil || r.WithdrawnUs != 0 || !all.mayKnow(r) {
			return nil
		}
		return all.AddContent(r)
	})
	for _, entries := range uploads {
		for _, e := range entries {
			if r := all.OfContent(&projectfiles.File{Entry: e}); r != nil {
				found = append(found, r.Entity)
			}
		}
	}
	return found, err
}

// uploadsByContent also returns the files in uploaded folders, except those of a script, which are in its project.
func (c *checked) uploadsByContent(inputs []*command.Input) map[string][]filelist.Entry {
	uploads := map[string][]filelist.Entry{}
	for _, in := range inputs {
		if in.Source != command.Input_UPLOAD {
			continue
		}
		uploads[in.Sha256] = append(uploads[in.Sha256], filelist.Entry{Path: in.FileName, SHA256: in.Sha256, Size: in.Size})
		if !c.isScript {
			for _, e := range c.folders[in.Sha256] {
				uploads[e.SHA256] = append(uploads[e.SHA256], e)
			}
		}
	}
	return uploads
}

// RetractionDoubts returns Created.Retracted as warnings, for answers that have no links.
func RetractionDoubts(retracted []string) (doubts []definition.Problem) {
	for _, entity := range retracted {
		doubts = append(doubts, definition.Problem{Name: "input " + entity, Why: "was retracted"})
	}
	return doubts
}
