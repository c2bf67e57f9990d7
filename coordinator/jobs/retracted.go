package jobs

import (
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/userapi"
)

// checkRetracted returns the identifiers (ent:…) of the retracted files among some inputs. It fails if there are any,
// unless the request allows them.
func (s *Service) checkRetracted(p auth.Principal, r Request, inputs []*command.Input) ([]string, error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	var found, copied []string
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if found, err = v.RetractedInputs(inputs); err != nil {
			return err
		}
		copied, err = s.retractedUploads(v, p, inputs)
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

	problems := RetractionDoubts(found)
	for i := range problems {
		problems[i].Why += "; to use it all the same, add --allow-retracted, or " + userapi.AllowRetractedField + "=true in UWS"
		problems[i].Retracted = true
	}
	return nil, &InvalidError{problems}
}

// retractedUploads returns the retracted entities whose content is uploaded again.
func (s *Service) retractedUploads(v *state.View, p auth.Principal, inputs []*command.Input) (found []string, _ error) {
	uploads := map[string][]filelist.Entry{}
	for _, in := range inputs {
		if in.Source == command.Input_UPLOAD {
			uploads[in.Sha256] = append(uploads[in.Sha256], filelist.Entry{Path: in.FileName, SHA256: in.Sha256, Size: in.Size})
		}
	}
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

// RetractionDoubts returns Created.Retracted as warnings, for answers that have no links.
func RetractionDoubts(retracted []string) (doubts []definition.Problem) {
	for _, entity := range retracted {
		doubts = append(doubts, definition.Problem{Name: "input " + entity, Why: "was retracted"})
	}
	return doubts
}
