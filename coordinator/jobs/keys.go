package jobs

import (
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/prov"
)

// A Job never has the keys of its URLs in a field that other packages can read, so no page or route can show them.
// InputURL is the only way to them.

// takeKeys removes the keys from the URLs of a job that was just read.
func (j *Job) takeKeys() {
	for _, in := range j.Spec.Asked {
		if in.Url != "" {
			in.Url = prov.PublicURL(in.Url)
		}
	}
	for _, in := range j.Spec.Inputs {
		if in.FormerUrl != "" {
			in.FormerUrl = prov.PublicURL(in.FormerUrl)
		}
	}
	for i, in := range j.Spec.Inputs {
		if public := prov.PublicURL(in.Url); public != in.Url {
			if j.keyedURLs == nil {
				j.keyedURLs = map[int]string{}
			}
			j.keyedURLs[i], in.Url = in.Url, public
		}
	}
}

// HasKey reports whether a key was removed from the URL of the i-th of j.Spec.Inputs.
func (j *Job) HasKey(i int) bool { return j.keyedURLs[i] != "" }

// InputURL returns the URL of one of j.Spec.Inputs, for a new job of p that has it as the input declared. If p may not use
// its key, the URL lacks it, and the error says what p can do.
func (s *Service) InputURL(p auth.Principal, j *Job, in *command.Input, declared *definition.Input) (string, error) {
	for i, keyed := range j.keyedURLs {
		switch {
		case j.Spec.Inputs[i] != in:
		case s.cfg.Guard.Allow(p, auth.UseKeys, auth.Job(j.Job)) == nil, hasKeyOfDefinition(declared, keyed):
			return keyed, nil
		default:
			return in.Url, invalidInput(declared.Name, "its URL in job %s contains an access key. Only that job's "+
				"owner may reuse the key, and a portal may reuse only keys that it supplied itself; give the URL "+
				"with your own key: %s", j.Id, in.Url)
		}
	}
	return in.Url, nil
}

// urlOfCopy is InputURL for a URL that goes into a new job without being shown to p.
func (s *Service) urlOfCopy(p auth.Principal, j *Job, in *command.Input, declared *definition.Input) (string, error) {
	if i := slices.Index(j.Spec.Inputs, in); j.HasKey(i) && j.HasKeyFrom(p, in) {
		return j.keyedURLs[i], nil
	}
	return s.InputURL(p, j, in, declared)
}

// hasKeyOfDefinition reports whether a URL is that of an identifier, and all its keys are written in the definition.
func hasKeyOfDefinition(declared *definition.Input, address string) bool {
	withMark := declared.URLOf(identifierMark)
	return IdentifierOf(declared, address) != "" &&
		strings.Count(prov.PublicURL(withMark), identifierMark) == strings.Count(withMark, identifierMark)
}
