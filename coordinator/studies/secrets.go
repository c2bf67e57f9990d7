package studies

import (
	"cmp"
	"encoding/json"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// writeSecrets writes the lines that userapi.JobSecrets describes.
func (w *Study) writeSecrets(lines *json.Encoder) error {
	for _, step := range w.placed {
		for _, m := range step.members {
			if !m.hasOwnSecrets {
				continue
			}

			var line *userapi.JobSecrets
			err := w.State.View(func(v *state.View) (err error) {
				line, err = readSecrets(v, m.id)
				return err
			})
			if err == nil && line != nil {
				err = lines.Encode(line)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// hasOwnSecrets reports whether the job had secrets and belongs to the caller. Others would learn where to look for a
// value. Such a job has run itself, because jobs with secrets are not reused.
func (r *record) hasOwnSecrets() bool {
	isSecret := func(p siteapi.Parameter) bool { return p.Secret }
	if !slices.ContainsFunc(r.Values, isSecret) {
		return false
	}
	return r.service.Guard.Allow(r.caller, auth.UseKeys, auth.Job(r.job.Job)) == nil
}

// readSecrets returns nil if nothing is known about a job.
func readSecrets(v *state.View, id string) (*userapi.JobSecrets, error) {
	j, err := v.Job(id)
	if err != nil {
		return nil, err
	}
	attempts, err := v.Attempts(id)
	if err != nil {
		return nil, err
	}

	line := &userapi.JobSecrets{Job: id, Found: map[string]string{}}
	var marked int64
	for part, err := range v.ManifestParts(id, j.ResultsEpoch, 0) {
		if err != nil {
			return nil, err
		}
		for _, f := range part.Files {
			if f.Secret != "" {
				line.Found[f.Sha256] = f.Secret
				marked++
			}
		}
	}

	isComplete := true
	for _, a := range attempts {
		search := a.GetFacts().GetSecrets()
		for _, log := range search.GetLogs() {
			line.Found[log.Sha256] = log.Secret
		}

		switch {
		case a.Epoch == cmp.Or(j.ResultsEpoch, j.Epoch):
			line.Searched = search.GetSearched()
			// Marks are lost if the agent or the cluster is upgraded between the manifest and the last message.
			isComplete = isComplete && search.GetMarked() == marked
		case len(a.GetFacts().GetLogs()) > 0: // as of an earlier part
			isComplete = isComplete && len(search.GetSearched()) > 0
		}
	}

	if !isComplete {
		line.Searched = nil
	}
	if len(line.Searched) == 0 && len(line.Found) == 0 {
		return nil, nil
	}
	return line, nil
}
