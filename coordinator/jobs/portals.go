package jobs

import (
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/prov"
)

// PortalsOf returns what a request of p adds to the portals of a job: it gets only the credentials that these may use.
func (s *Service) PortalsOf(p auth.Principal) []string {
	if p.Portal == "" {
		return nil
	}
	return []string{p.Portal}
}

// noteKeyPortal records that p has given the URLs of some inputs.
func (s *Service) noteKeyPortal(p auth.Principal, inputs []*command.Input) {
	for _, in := range inputs {
		if prov.PublicURL(in.Url) != in.Url {
			in.KeyPortal = p.Portal
		}
	}
}

// HasKeyFrom reports whether p is the portal that gave the key in the URL of an input, for the same user. That portal can
// use the key again by a reference to the input, but cannot read it.
func (j *Job) HasKeyFrom(p auth.Principal, in *command.Input) bool {
	return in.KeyPortal != "" && in.KeyPortal == p.Portal && j.Owner == p.Owner()
}
