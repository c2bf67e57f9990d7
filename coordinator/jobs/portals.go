package jobs

import (
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/prov"
)

// PortalsOf returns what a request of p adds to the portals of a job: it gets only the credentials that these may use.
// Below the feature level for that, the consent page says that portals can use all credentials.
func (s *Service) PortalsOf(p auth.Principal) []string {
	if p.Portal == "" || s.cfg.State.Level() < command.LevelThirdRelease {
		return nil
	}
	return []string{p.Portal}
}

// KeyPortalOf returns the portal to record with the keys that p gives in URLs, or "".
func (s *Service) KeyPortalOf(p auth.Principal) string {
	if s.cfg.State.Level() < command.LevelFourthRelease {
		return ""
	}
	return p.Portal
}

// noteKeyPortal records that p has given the URLs of some inputs.
func (s *Service) noteKeyPortal(p auth.Principal, inputs []*command.Input) {
	for _, in := range inputs {
		if prov.PublicURL(in.Url) != in.Url {
			in.KeyPortal = s.KeyPortalOf(p)
		}
	}
}

// HasKeyFrom reports whether p is the portal that gave the key in the URL of an input, for the same user. That portal can
// use the key again by a reference to the input, but cannot read it.
func (j *Job) HasKeyFrom(p auth.Principal, in *command.Input) bool {
	return in.KeyPortal != "" && in.KeyPortal == p.Portal && j.Owner == p.Owner()
}
